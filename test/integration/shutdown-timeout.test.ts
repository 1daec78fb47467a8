/** A stopping node waits for a client that does not respond, but only for `--shutdown-timeout`. */
// @module-tag slow
import { expect, test } from 'vitest';
import { Henge } from '../../src/client/index.js';
import { processMark } from '../../src/system/processes.js';
import { block } from '../support/busy-loop.js';
import { TestCluster } from '../support/cluster.js';

const SLOW = { timeout: 120_000 };
const KEYS = Array.from({ length: 100 }, (_, index) => `key-${index}`);
const LOOK_MS = 100;

/** Stops a node while this process stands still between two rounds of writes: until the node ends, or for `msMax`. */
async function stopDuringPause(timeout: string, msMax: number) {
  await using cluster = await TestCluster.start('ab', '--workers=1', `--shutdown-timeout=${timeout}`);
  await using cache = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 60_000 });
  await cache.setMany(KEYS.map((key) => [key, 0] as const));
  await cluster.isInSync();
  const node = cluster.node('a');
  const hasEnded = (): boolean => processMark(node.pid) === undefined;
  const write = (prefix: string) => Promise.allSettled(KEYS.map((key) => cache.increment(prefix + key)));

  const before = write('before-');
  await new Promise(setImmediate);
  node.signal('SIGTERM');
  for (let ms = 0; ms < msMax && !hasEnded(); ms += LOOK_MS) block(LOOK_MS);
  const hasWaited = !hasEnded();
  const outcomes = (await Promise.all([before, write('after-')])).flat();
  const results = new Set<unknown>(outcomes.map((one) => (one.status === 'fulfilled' ? one.value : one.reason.code)));
  return { hasWaited, results: [...results], status: await node.ended };
}

test('a client that responds before the timeout loses no call, and the node stops then', SLOW, async () => {
  expect(await stopDuringPause('1h', 6_000)).toEqual({ hasWaited: true, results: [1], status: 0 });
});

test('the node stops without a client that responds later, which may get CONNECTION_LOST', SLOW, async () => {
  // The pause ends before the primary process would kill a worker that ignores the timeout.
  const { results, ...stop } = await stopDuringPause('500ms', 15_000);
  expect(stop).toEqual({ hasWaited: false, status: 0 });
  expect([1, 'CONNECTION_LOST']).toEqual(expect.arrayContaining(results));
});
