/** What the loads of `compare` count: paced calls, stale rows, and the time until writes resume. */
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { onFullCore, type Run, runLoop } from '../../../bench/compare/apps/loop.js';
import { CallLog } from '../../../bench/load/call-log.js';
import { Invalidations } from '../../../bench/load/invalidations.js';
import { Latencies } from '../../../src/bench/load/index.js';

test('a paced loop offers its rate, times each call, and never gives a lane to two calls', async () => {
  const taken = new Set<number>();
  const run = await runLoop('app', { durationMs: 50, rate: 2_000, inFlight: 100 }, async (lane) => {
    if (taken.has(lane)) throw new Error(`lane ${lane} is taken`);
    taken.add(lane);
    await nextIteration();
    taken.delete(lane);
    return 'hit';
  });
  expect([run.calls, Latencies.of([run.histograms.reads]).count]).toEqual([100, 100]);
});

test.each([
  ['the first try that fills the core', [0.5, 0.8, 0.91, 0.99], 0.91, 3],
  ['the fullest of five tries, if none does', [0.5, 0.8, 0.6, 0.7, 0.6, 0.99], 0.8, 5],
])('a round of capacity is %s, whatever its rate', async (_, shares, chosen, tries) => {
  const runs = shares.map((share, at) => ({ perSecond: 1_000 / (at + 1), cpuUsPerCall: 1_000 * (at + 1) * share }));
  const left = [...runs];
  const run = vi.fn(async () => left.shift() as Run);
  expect(await onFullCore(run)).toBe(runs[shares.indexOf(chosen)]);
  expect(run).toHaveBeenCalledTimes(tries);
});

test('a row is stale if it outlives its delete, whether or not that failed', async () => {
  const stored = new Map<string, string>();
  let deletes = 0;
  const client = {
    get: async (key: string) => stored.get(key),
    set: async (key: string, value: string) => stored.set(key, value),
    async delete(key: string) {
      const fate = ['forgotten', 'refused', 'late', 'late'][deletes++];
      if (fate === undefined || fate === 'late') stored.delete(key);
      if (fate === 'refused' || fate === 'late') throw new Error('down');
    },
  };
  const invalidations = new Invalidations(client, { ratePerSecond: 1_000, rows: 20 });
  await invalidations.fill();
  invalidations.start();
  await expect.poll(() => deletes).toBe(20);
  await invalidations.stop();
  expect(await invalidations.judge()).toEqual({ failed: 3, stale: 2 });
});

test.each([
  ['a late write ends', { isWrite: true, tookMs: 300, isDone: true }, 900],
  ['a failed write was due', { isWrite: true, tookMs: 1_000, isDone: false }, 600],
  ['the fault begins, if all are quick', { isWrite: true, tookMs: 199, isDone: true }, 0],
  ['the fault begins, if only a read fails', { isWrite: false, tookMs: 1_000, isDone: false }, 0],
])('writes have resumed when %s', (_, { isWrite, tookMs, isDone }, resumeMs) => {
  using now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const log = new CallLog();
  const end = log.begin(1_600, isWrite);
  now.mockReturnValue(1_600 + tookMs);
  end(isDone);
  const span = [1_000, 5_000] as const;
  expect(log.summary({ quiet: [0, 1_000], change: span, slowness: { span, lateMs: 200 } }).writesResumeMs).toBe(
    resumeMs,
  );
});
