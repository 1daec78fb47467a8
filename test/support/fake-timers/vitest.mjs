/** The scenario in Vitest. Only its threads allow a fake `process.nextTick`, so there it fakes all that it can. */
import { createRequire } from 'node:module';
import { isMainThread } from 'node:worker_threads';
import { test, vi } from 'vitest';

const TIMERS = ['Timeout', 'Interval', 'Immediate'].flatMap((kind) => [`set${kind}`, `clear${kind}`]);
const toFake = [...TIMERS, 'nextTick', 'queueMicrotask', 'performance', 'hrtime', 'Date'];
const fake = () => vi.useFakeTimers(isMainThread ? undefined : { toFake });

fake();
createRequire(import.meta.url)('./scenario.cjs')(test, {
  fake,
  real: () => vi.useRealTimers(),
  advance: (ms) => vi.advanceTimersByTime(ms),
  runAll: () => vi.runAllTimers(),
  fakesDate: true,
});
