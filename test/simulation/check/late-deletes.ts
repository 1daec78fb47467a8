/** A plain delete that has failed is delivered later, and spares only what is surely newer than the call. */
import type { Facts } from './facts.js';
import type { Span } from './history.js';

/** On a sound link, with the error of a reading of the clock. */
const ROUND_TRIP_MS_MAX = 10;
/** The client looks at its late deletes so often. */
const ROUND_MS = 100;
/** A write without a response may run until its leader has responded for so long. */
const SETTLED_MS = 2_000;

interface OwnWrite extends Span {
  readonly outcome: string;
}

/** Writes that begin later are spared. `own` has the writes of the same client and key. */
export function sparesAfterMs(failed: Span, own: readonly OwnWrite[], key: string, facts: Facts): number {
  const earlier = own.filter((one) => one !== failed && one.beganMs <= failed.beganMs);
  const sureMs = Math.max(
    ...earlier.map(({ outcome, beganMs }) => (outcome === 'ok' ? beganMs - SETTLED_MS : -Infinity)),
  );
  if (earlier.some(({ outcome, endedMs }) => outcome === 'unknown' && endedMs > sureMs)) return Infinity;
  const open = earlier.filter(({ endedMs }) => endedMs >= failed.beganMs);
  const { skewMs = 0 } = facts.conditionOf(key, { beganMs: failed.beganMs, endedMs: Number.POSITIVE_INFINITY });
  const ends = open.map(({ endedMs }) => Math.max(endedMs + ROUND_MS, failed.endedMs));
  return Math.max(failed.beganMs, ...ends) + ROUND_TRIP_MS_MAX + skewMs;
}
