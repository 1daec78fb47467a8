/** The pushed frame that tells clients of handed-over slots (docs/internals/protocol.md, section 3). */
import { type ResponseFrame, responseFrame } from './frames.js';
import { HANDED_SLOTS_BYTES, Status } from './spec.js';

export interface HandedSlots {
  readonly epoch: number;
  /** The number of the node that leads the slots now. */
  readonly leader: number;
  /** Slot s is bit s & 7 of byte s >> 3. */
  readonly slots: Uint8Array;
}

export function handedSlotsFrame({ epoch, leader, slots }: HandedSlots): Buffer {
  const extras = Buffer.alloc(HANDED_SLOTS_BYTES);
  extras.writeUInt16LE(leader, extras.writeUInt32LE(epoch));
  return responseFrame({ status: Status.OK, id: 0, extras, value: Buffer.from(slots) });
}

/** For a frame whose extras have HANDED_SLOTS_BYTES. */
export function readHandedSlots({ extras, value }: Pick<ResponseFrame, 'extras' | 'value'>): HandedSlots {
  return { epoch: extras.readUInt32LE(0), leader: extras.readUInt16LE(4), slots: value };
}
