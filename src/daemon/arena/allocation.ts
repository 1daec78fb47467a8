/**
 * A node takes all its memory from the system, so that a shortage shows at once, and not when the cache has filled up.
 * That takes a second for each GB, and the cluster would give a large node up meanwhile. So a start checks that the
 * memory is there (memory-limit.ts) and takes a fixed part of it. The rest follows while the node serves.
 *
 * A node that joins has better uses for the processor. It waits for a while, as long as its items have room.
 *
 * A file on a disk is allocated whole, which writes no data.
 */
import { statfsSync, statSync } from 'node:fs';
import { open, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { bytes } from '../../formats/wording.js';
import { loadAddon } from '../../store/index.js';
import type { Config } from '../config/config.js';
import { type MemoryRoom, memoryRoom } from '../config/machine.js';

/** Half a second. */
export const START_BYTES_MAX = 512 * 2 ** 20;
/** A node that stops waits for one step. */
const STEP_BYTES = 64 * 2 ** 20;
/** A join postpones the rest by pauses of this length, for ten seconds in all. */
const PAUSE_MS = 500;
const PAUSES_MAX = 20;
/** The type that statfs() gives for tmpfs, and for anonymous memory. */
const TMPFS = 0x01021994;

/** The part of a new arena that the start allocates. If the file may not fit, that is all, so that the start fails. */
export function startBytesOf({ memory, arena }: Pick<Config, 'memory' | 'arena'>): number {
  return arena === undefined || fitsTmpfs(arena, memory) ? Math.min(memory, START_BYTES_MAX) : memory;
}

interface StartedNode {
  readonly isStopping: () => boolean;
  readonly isJoining: () => boolean;
  /** Reads the arena, which a node that stops may have closed. */
  readonly usedBytes: () => number;
}

/** Resolves when a node has joined, stops, has filled half of what its start allocated, or has waited long enough. */
export async function awaitJoin(
  node: StartedNode,
  pause: () => Promise<unknown> = () => sleep(PAUSE_MS, undefined, { ref: false }),
): Promise<void> {
  // One more pause follows the join, since all nodes install its closing epoch then.
  let wasJoining = false;
  for (let left = PAUSES_MAX; left > 0 && !node.isStopping() && node.usedBytes() < START_BYTES_MAX / 2; left--) {
    const isJoining = node.isJoining();
    if (!isJoining && !wasJoining) return;
    wasJoining = isJoining;
    await pause();
  }
}

/** Allocates the pages that the arena at `path` lacks. Resolves to a message if others have taken the memory. */
export async function allocateRest(
  path: string,
  isStopping: () => boolean,
  readRoom: () => Pick<MemoryRoom, 'free' | 'swap'> = memoryRoom,
): Promise<string | undefined> {
  if ((await statfs(path)).type !== TMPFS) return undefined;
  await using file = await open(path, 'r+');
  for (let at = START_BYTES_MAX; !isStopping(); at += STEP_BYTES) {
    // In this order, pages that workers take meanwhile are not counted twice.
    const { free, swap } = readRoom();
    const { size, blocks } = await file.stat();
    const lacking = size - blocks * 512;
    if (at >= size || lacking <= 0) break;
    const refusal =
      lacking > free + swap
        ? `only ${bytes(free + swap)} are free`
        : await loadAddon().allocateLater(file.fd, at, Math.min(STEP_BYTES, size - at));
    if (refusal !== '') return `the last ${bytes(lacking)} of --memory ${bytes(size)} cannot be allocated: ${refusal}`;
  }
  return undefined;
}

function fitsTmpfs(file: string, memory: number): boolean {
  try {
    const found = statSync(file, { throwIfNoEntry: false });
    const { type, bavail, bsize } = statfsSync(found ? file : dirname(file));
    return type === TMPFS && bavail * bsize + (found?.blocks ?? 0) * 512 >= memory;
  } catch {
    // Opening the arena fails too, and says why.
    return false;
  }
}
