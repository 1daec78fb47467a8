/**
 * Opens an arena only if the memory is there. The kernel does not refuse memory beyond a control group's limit: it
 * kills the process, which then cannot say why.
 *
 * An arena in anonymous memory or in a file on tmpfs is *resident*: all of it stays in memory. The pages of a file on a
 * disk are page cache, which the kernel writes back and reuses. The check refuses only what cannot start, and warns of
 * what is tight.
 */
import { readFileSync, statfsSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { bytes } from '../../formats/wording.js';
import { loadAddon } from '../../store/index.js';
import { type Config, ConfigError } from '../config/config.js';
import { type MemoryRoom, memoryRoom } from '../config/machine.js';
import { memoryAdvice, startBytesMin, WORKER_BYTES } from '../config/memory-advice.js';
import type { Logger } from '../log/log.js';

/** The types that statfs() gives for tmpfs and ramfs. */
const RESIDENT_TYPES: readonly number[] = [0x01021994, 0x858458f6];
/** Bytes of a file that are searched for zeros in one iteration of the event loop: some milliseconds. */
const SLICE_BYTES = 16 * 2 ** 20;
/** Reading a hole fills it again. A migration reads the old arena's tables, which are less than this share of it. */
const TABLES_SHARE = 1 / 16;

type Sizes = Pick<Config, 'memory' | 'workers' | 'arena'>;

/** Where an arena will be, and what an earlier start has left there. */
export interface Site {
  readonly isResident: boolean;
  readonly fileBytes: number;
  /** The part of the file that is in memory already. */
  readonly heldBytes: number;
}

export interface Shortage {
  /** `lasting`: the limit is too low. `passing`: others use the memory. `tight`: the node starts, but may not last. */
  readonly kind: 'lasting' | 'passing' | 'tight';
  readonly message: string;
}

/**
 * Calls `create`, and tells it whether there is memory for a second file beside the old one.
 * @throws ConfigError if the settings can never fit, or Error if a later start may find room
 */
export async function withinMemoryLimit<T>(
  config: Sizes,
  log: Logger,
  create: (copying: { readonly mayCopy: boolean; readonly mayWiden: boolean }) => Promise<T>,
): Promise<T> {
  const [site, room] = [siteOf(config.arena), memoryRoom()];
  const shortage = shortageOf(config, site, room);
  if (shortage?.kind === 'lasting') throw new ConfigError(shortage.message);
  if (shortage?.kind === 'passing') throw new Error(shortage.message);
  if (shortage !== undefined) log.warn({ event: 'memory-tight', ...room }, shortage.message);
  const mayCopy = !site.isResident || config.memory < room.free + room.swap;
  try {
    // Widening is optional, so it must not push anything out of memory.
    return await create({ mayCopy, mayWiden: config.memory < room.free });
  } catch (error) {
    if (config.arena === undefined || (error as NodeJS.ErrnoException).code !== 'NEEDS_COPY') throw error;
    await makeRoomForCopy(config.arena, config.memory, site);
    return create({ mayCopy: true, mayWiden: false });
  }
}

/** Undefined: the node fits. `ownBytes` is the memory that this process has taken from `room` already. */
export function shortageOf(
  { memory, workers }: Sizes,
  site: Site,
  room: MemoryRoom,
  ownBytes = privateBytes(),
): Shortage | undefined {
  // A file of the same size is used as it is, whichever group pays for it. Another one is replaced, which frees memory
  // here only if it was charged here.
  const regained = Math.min(site.heldBytes, room.shared);
  const kept = site.fileBytes === memory ? site.heldBytes : regained;
  const wanted = site.isResident ? memory - kept : 0;
  if (wanted + workers * WORKER_BYTES <= room.free) return undefined;
  const needs = `--memory ${bytes(memory)} and ${workers === 1 ? '1 worker' : `${workers} workers`}`;
  const advice = memoryAdvice(room.free + regained, workers);
  const free =
    `${bytes(room.free + regained)} of the limit of ${bytes(room.limit)} are free, ` +
    `and each worker should have ${bytes(WORKER_BYTES)}`;
  if (wanted + startBytesMin(workers) <= room.free + room.swap) {
    return {
      kind: 'tight',
      message: `${needs} leave little memory, and the kernel may kill the node: ${free}; ${advice}`,
    };
  }
  const alone = (site.isResident ? memory : 0) + startBytesMin(workers) + ownBytes;
  if (alone > room.limit + room.swap) return { kind: 'lasting', message: `${needs} do not fit: ${free}; ${advice}` };
  return {
    kind: 'passing',
    message: `${needs} do not fit while other processes or files use memory: ${free}; ${advice}`,
  };
}

function siteOf(file: string | undefined): Site {
  const nothing = { fileBytes: 0, heldBytes: 0 };
  if (file === undefined) return { isResident: true, ...nothing };
  try {
    const found = statSync(file, { throwIfNoEntry: false });
    const isResident = RESIDENT_TYPES.includes(statfsSync(found ? file : dirname(file)).type);
    if (found === undefined || !isResident) return { isResident, ...nothing };
    return { isResident, fileBytes: found.size, heldBytes: Math.min(found.size, found.blocks * 512) };
  } catch {
    // Opening the arena fails too, and says why.
    return { isResident: false, ...nothing };
  }
}

/** Frees the old file's unused pages, which changes no byte of it. @throws Error if that is too little */
async function makeRoomForCopy(file: string, memory: number, { fileBytes }: Site): Promise<void> {
  const handle = await open(file, 'r+');
  try {
    for (let at = 0; at < fileBytes && loadAddon().punchHoles(handle.fd, at, at + SLICE_BYTES); at += SLICE_BYTES) {
      await nextIteration();
    }
  } finally {
    await handle.close();
  }
  const { free, swap, limit } = memoryRoom();
  const refilled = Math.min(fileBytes - siteOf(file).heldBytes, fileBytes * TABLES_SHARE);
  const lacking = memory + refilled - free - swap;
  if (lacking < 0) return;
  throw new Error(
    `The arena ${file} keeps its items, but must be copied for this version and these sizes, ` +
      `and both files do not fit into the limit of ${bytes(limit)}: ${bytes(Math.ceil(lacking))} are missing. ` +
      `Give the node that much more for one start, go back to the file's settings (--memory ${fileBytes}), ` +
      'or remove the file to start empty.',
  );
}

/** The resident memory of this process without Node's code, which is page cache. */
function privateBytes(): number {
  const kibibytes = /^RssAnon:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
  return Number(kibibytes ?? 0) * 1_024;
}
