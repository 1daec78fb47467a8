/** A start allocates as much at any `--memory`, and the rest follows. */
import { mkdtempSync, rmSync, statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { allocateRest, awaitJoin, START_BYTES_MAX, startBytesOf } from '../../src/daemon/arena/allocation.js';
import { loadAddon } from '../../src/store/index.js';

const MIB = 2 ** 20;
const MEMORY = START_BYTES_MAX + 100 * MIB;
const allocatedOf = (path: string): number => statSync(path).blocks * 512;

async function start(memory: number, file?: string): Promise<string> {
  const options = { bytes: memory, valueBytesMax: MIB, nodeName: 'a', nodeNumber: 1, ...(file && { file }) };
  const arena = await loadAddon().createLater({ ...options, startBytes: startBytesOf({ memory, arena: file }) });
  onTestFinished(() => arena.close(false));
  return arena.path;
}

test('a start takes as many pages with ten times the memory', async () => {
  const [small, large] = [allocatedOf(await start(MEMORY)), allocatedOf(await start(10 * MEMORY))];
  expect(large).toBeLessThan(small + 16 * MIB);
});

test('the rest is allocated later, unless the node stops or others have taken the memory', async () => {
  const path = await start(MEMORY);
  const [never, scarce] = [() => false, () => ({ free: MIB, swap: 0 })];
  expect(await allocateRest(path, () => true)).toBeUndefined();
  expect(await allocateRest(path, never, scarce)).toMatch(/of --memory 612 MiB cannot be allocated: only 1.0 MiB/);
  expect(allocatedOf(path)).toBe(START_BYTES_MAX);
  expect(await allocateRest(path, never)).toBeUndefined();
  expect(allocatedOf(path)).toBe(MEMORY);
});

test('a join postpones the rest until it ends, needs the memory, or has lasted long', async () => {
  const pausesOf = async (joinedAfter: number, bytesPerPause: number): Promise<number> => {
    let pauses = 0;
    const node = { isJoining: () => pauses < joinedAfter, usedBytes: () => pauses * bytesPerPause };
    await awaitJoin({ ...node, isStopping: () => false }, async () => pauses++);
    return pauses;
  };
  expect(await pausesOf(0, 0)).toBe(0);
  expect(await pausesOf(3, MIB)).toBe(4);
  expect(await pausesOf(Infinity, START_BYTES_MAX / 4)).toBe(2);
  expect(await pausesOf(Infinity, 0)).toBe(20);
});

test('a node that stops during its join does not look at its arena again, which may be closed', async () => {
  let [pauses, looks] = [0, 0];
  const node = { isStopping: () => pauses > 0, isJoining: () => pauses === 0, usedBytes: () => ++looks };
  await awaitJoin(node, async () => pauses++);
  expect({ pauses, looks }).toEqual({ pauses: 1, looks: 1 });
});

test('a file on tmpfs is allocated in the same way, if it fits there', async ({ skip }) => {
  const { bavail, blocks, bsize } = statfsSync('/dev/shm');
  skip(bavail * bsize < 2 * MEMORY, '/dev/shm is too small');
  const folder = mkdtempSync('/dev/shm/henge-');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [arena, tooMuch] = [join(folder, 'arena'), blocks * bsize + MIB];
  expect(startBytesOf({ memory: tooMuch, arena })).toBe(tooMuch);
  expect(allocatedOf(await start(MEMORY, arena))).toBe(START_BYTES_MAX);
  await allocateRest(arena, () => false);
  expect(allocatedOf(arena)).toBe(MEMORY);
});
