/**
 * Decides whether this node's clock is so far off that other nodes must lead its slots.
 *
 * A few seconds cost nothing: a new version is always above those that the node has met, and expiry is converted from
 * clock to clock. But a clock that is off by minutes may jump back by as much. And after a leader with such a clock,
 * failovers send more than they need until the other clocks have caught up. So such a node keeps its copies, and does
 * not lead.
 */

/** Two clocks that are each off by five seconds may be ten apart, which is still tolerated. */
export const CLOCK_OFF_MS = 15_000;
/** Well below CLOCK_OFF_MS, so that a clock near the limit does not move slots to and fro. */
const CLOCK_RIGHT_MS = 10_000;

/** `aheadMs`: how far this clock is ahead of the cluster's time; undefined: there is no other clock to compare with. */
export const isClockOff = (aheadMs: number | undefined, wasOff: boolean): boolean =>
  aheadMs === undefined ? wasOff : Math.abs(aheadMs) > (wasOff ? CLOCK_RIGHT_MS : CLOCK_OFF_MS);
