/** The cost of scans and clears in requests, as the node counts them. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/index.js';
import { TestDaemon } from '../support/daemon.js';

const folder = scratch();
let daemon: TestDaemon;
let client: Henge;

beforeAll(async () => {
  daemon = await TestDaemon.start(folder.path, '--memory=64mb');
  client = await Henge.connect({ seeds: daemon.address, deadlineMs: 10_000 });
});

afterAll(async () => {
  await client?.close();
  await daemon?.[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

async function requestsOf(command: 'scan' | 'clear', run: () => Promise<unknown>): Promise<number> {
  const count = () => daemon.metric(`henge_command_duration_seconds_count{command="${command}"}`);
  const before = await count();
  await run();
  return (await count()) - before;
}

// A step of a scan has at most 1,000 keys, and one of a clear removes some thousand items. Its first step marks them.
it.each([
  { items: 0, scan: 1, clear: 2 },
  { items: 10, scan: 1, clear: 2 },
  { items: 100_000, scan: 110, clear: 250 },
])('with $items items a scan takes at most $scan requests, and a clear $clear', async ({ items, scan, clear }) => {
  await client.setMany(Array.from({ length: items }, (_, i) => [`key:${i}`, i] as const));
  const found = new Map<unknown, unknown>();
  const scans = await requestsOf('scan', async () => {
    for await (const [key, value] of client.scan({ values: true })) found.set(key, value);
  });
  const clears = await requestsOf('clear', async () => expect(await client.clear()).toBe(items));
  expect(found.size).toBe(items);
  expect([...found].every(([key, value]) => key === `key:${value}`)).toBe(true);
  expect(scans).toBeLessThanOrEqual(scan);
  expect(clears).toBeLessThanOrEqual(clear);
});
