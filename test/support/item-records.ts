/** Takes the batches of a stream apart, for tests that look at their records or lose some of them. */
import { Opcode, readRequest, requestFrame } from '../../src/protocol/index.js';
import { framesOf, opcodeOf } from './frames.js';

/** Splits the value of ITEMS into records. Each begins with its length, a u32. */
export function recordsOf(bytes: Buffer): Buffer[] {
  const records: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += bytes.readUInt32LE(at)) {
    records.push(bytes.subarray(at, at + bytes.readUInt32LE(at)));
  }
  return records;
}

/** Rewrites the batches among the requests of a link. Probes and other frames stay as they are. */
export function withRecords(bytes: Buffer, change: (records: Buffer[]) => Buffer[]): Buffer {
  const frames = framesOf(bytes).map((frame) => {
    const batch = opcodeOf(frame) === Opcode.ITEMS ? readRequest(frame, 0) : undefined;
    if (batch === undefined || batch.value.length === 0) return frame;
    return requestFrame({ ...batch, value: Buffer.concat(change(recordsOf(batch.value))) });
  });
  return Buffer.concat(frames);
}
