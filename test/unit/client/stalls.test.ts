/** When a read may go without its client's write that a node refuses. */
import { expect, test } from 'vitest';
import { isStalled } from '../../../src/client/order/stalls.js';

test.for([
  [1_000, 201, false],
  [1_000, 200, true],
  [8_000, 1_601, false],
  [8_000, 1_600, true],
] as const)('with a deadline of %i ms and %i ms left: %s', ([deadlineMs, msLeft, passes]) => {
  const router = { hasRefusingNode: true, now: deadlineMs - msLeft, steadyAt: Number, roundTripMsOf: () => 1 };
  expect(isStalled(router as never, 'key', { steadySinceMs: 0, deadlineMs, msLeft })).toBe(passes);
});
