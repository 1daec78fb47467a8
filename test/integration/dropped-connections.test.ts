/** Real nodes behind a network that forgets its connections. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { FaultProxy } from '../../rig/network/index.js';
import type { KeyEvent } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';
import { clientThrough } from '../support/outside.js';

/** Less than the three seconds after which a silent connection is closed even without a spare one. */
const DEADLINE_MS = 2_500;

test('reads succeed and watches go on after all connections were dropped silently', async () => {
  await using cluster = await TestCluster.start('abc', '--rf=3');
  await cluster.isInSync();
  const proxies = await Promise.all(cluster.seeds.map((seed) => FaultProxy.open(seed)));
  for (const proxy of proxies) onTestFinished(() => proxy[Symbol.dispose]());
  await using reader = clientThrough(proxies, { deadlineMs: DEADLINE_MS });
  await using watcher = clientThrough(proxies);
  const keys = Array.from({ length: 30 }, (_, index) => `key:${index}`);
  await reader.setMany(
    keys.map((key) => [key, key]),
    { ack: 'all', deadlineMs: 10_000 },
  );
  const events: KeyEvent[] = [];
  void (async () => {
    for await (const event of watcher.watch()) events.push(event);
  })();
  await vi.waitFor(() => expect(events).not.toEqual([]), 10_000);
  const renewed = new Set<string>();
  watcher.on('up', (address) => renewed.add(address));

  events.length = 0;
  for (const proxy of proxies) proxy.forget();

  expect(await reader.getMany(keys)).toEqual(keys);
  expect(await reader.getMany(keys, { read: 'quorum' })).toEqual(keys);
  await vi.waitFor(() => expect(renewed.size).toBe(3), DEADLINE_MS);
  await vi.waitFor(async () => {
    await Promise.all(keys.map((key) => reader.set(key, 'new')));
    expect(new Set(events.flatMap((event) => ('key' in event ? [event.key] : []))).size).toBe(keys.length);
  }, 10_000);
  expect(events[0]?.kind).toBe('gap');
});
