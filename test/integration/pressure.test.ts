/** A node that gets far more data than it can hold. The processes are real, and the kernel measures their memory. */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/index.js';
import { TestDaemon } from '../support/daemon.js';

const MIB = 1024 * 1024;
const MEMORY_BYTES = 64 * MIB;
const WRITTEN_BYTES = 10 * MEMORY_BYTES;
/** The most memory that a node of this size may use, its own tables included. */
const SHARED_BYTES_MAX = MEMORY_BYTES * 1.05;
const BATCH = 256;

test('a node accepts ten times its memory in writes, returns only right values, and uses no more memory', async () => {
  using folder = scratch();
  await using daemon = await TestDaemon.start(folder.path, `--memory=${MEMORY_BYTES}`, '--workers=2');
  await using client = await Henge.connect({ seeds: daemon.address, deadlineMs: 10_000 });
  const random = seeded(20_240_607);
  const source = Buffer.from(Array.from({ length: 64 * 1024 }, () => Math.floor(random() * 256)));

  let written = 0;
  let last: [string, Buffer][] = [];
  for (let batch = 0; written < WRITTEN_BYTES; batch++) {
    // Sizes from a few bytes to about 50 KiB; small ones are as likely as large ones.
    last = Array.from({ length: BATCH }, (_, i) => [`${batch}:${i}`, source.subarray(0, Math.exp(random() * 10.8))]);
    await client.setMany(last);
    written += last.reduce((sum, [, value]) => sum + value.length, 0);
  }

  const found = await client.getMany(last.map(([key]) => key));
  const kept = last.filter((_, i) => found[i] !== undefined);
  // Any item may be evicted, but those never read again should go first.
  expect(kept.length).toBeGreaterThan(BATCH / 2);
  // toEqual() takes seconds for these megabytes.
  const wrong = last.filter(([, value], i) => found[i] !== undefined && !isDeepStrictEqual(found[i], value));
  expect(wrong.map(([key]) => key)).toEqual([]);
  expect(await daemon.metric('henge_evictions_total')).toBeGreaterThan(0);
  expect(await daemon.metric('henge_out_of_memory_total')).toBe(0);
  expect(await daemon.metric('henge_memory_used_bytes')).toBeLessThanOrEqual(MEMORY_BYTES);
  expect(sharedBytes(daemon)).toBeLessThanOrEqual(SHARED_BYTES_MAX);
});

test('status shows the memory of living items, and the metric that of overwritten ones too', async () => {
  using folder = scratch();
  await using daemon = await TestDaemon.start(folder.path, `--memory=${MEMORY_BYTES}`);
  await using client = await Henge.connect({ seeds: daemon.address, deadlineMs: 10_000 });
  for (let i = 0; i < 400; i++) await client.set(`page:${i % 20}`, randomBytes(100_000 + i));

  const { stdout } = await henge(['status', `--seeds=${daemon.address}`, '--deadline=10s']);
  expect(stdout).toMatch(/ [2-7]\.\d MiB of 64/);
  expect(await daemon.metric('henge_memory_used_bytes')).toBeGreaterThan(MEMORY_BYTES / 2);
});

/** Shared memory of the daemon and its workers. Pages that several of them map count once. */
function sharedBytes({ child }: TestDaemon): number {
  const primary = Number(child.pid);
  const tasks = readdirSync(`/proc/${primary}/task`);
  const workers = tasks.flatMap((task) => readFileSync(`/proc/${primary}/task/${task}/children`, 'utf8').split(' '));
  const kilobytes = [primary, ...workers.filter(Boolean)].map((pid) => {
    const match = /^Pss_Shmem: +(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'));
    return Number(match?.[1]);
  });
  return kilobytes.reduce((sum, each) => sum + each, 0) * 1024;
}

/** Park and Miller's generator. */
function seeded(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
}
