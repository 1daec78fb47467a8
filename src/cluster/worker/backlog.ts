/**
 * Estimates the bytes that this node still has to send to one receiver of a rebalance. Slots count by their own size,
 * because one hash tag may have most of the data. A slot in which the receiver only missed some writes counts as sent.
 */
import { ReplicaRole } from '../../ring/index.js';
import type { Portion } from '../../store/index.js';
import type { WorkerEnv } from './env.js';
import { bothBits, isNoSlot } from './slot-bits.js';
import type { Survey } from './survey.js';

interface Receiver {
  readonly number: number;
  /** The leg of the move that is under way (catch-up.ts). */
  readonly leg: { readonly portions: readonly Portion[]; readonly stream: { readonly bytes: number } } | undefined;
}

export function bytesToMove({ native }: WorkerEnv, { layout, sets }: Survey, { number, leg }: Receiver): number {
  const received = bothBits(sets.led, layout.slotsOf(number, ReplicaRole.RECEIVER));
  if (isNoSlot(received)) return 0;
  const waitingBytes = native.bytesIn(bothBits(received, native.peerBits(number).whole));
  const whole = leg?.portions.filter(({ sinceMs }) => sinceMs === 0) ?? [];
  const legBytes = whole.reduce((sum, { slots }) => sum + native.bytesIn(slots), 0);
  return Math.round(waitingBytes + Math.max(0, legBytes - (leg?.stream.bytes ?? 0)));
}
