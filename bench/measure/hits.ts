/**
 * Measures hits and misses, for `compare` and the suite `hits`. The native generator replays a trace on a fresh server:
 * a get, and a set after a miss.
 */
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { temporaryFolder } from '../../rig/folders.js';
import { type Program, placeOf, startServers, type Tuning } from '../compare/contenders/index.js';
import { within } from '../compare/part.js';
import { type ReplayResult, replay } from '../load/native.js';
import type { Context } from '../suite.js';
import { residentBytes } from './memory.js';

export interface Requests {
  readonly items: Uint32Array;
  /** The size of each item's value. The list repeats if there are more items. */
  readonly valueBytes: Uint32Array;
}

interface Replay extends Requests {
  readonly memoryBytes: number;
  /** The share of the requests that only warm the cache; none by default. */
  readonly warmUpShare?: number;
  readonly tuning?: Tuning;
}

interface Replayed extends ReplayResult {
  /** Memory that the server really used for its cache, since servers interpret their limits differently. */
  readonly cacheBytes: number;
  /** The other memory of its processes. */
  readonly besideBytes: number;
}

export function measureHits(outer: Context, program: Program, order: Replay): Promise<Replayed> {
  const { items, valueBytes, memoryBytes, warmUpShare = 0, tuning } = order;
  return within(outer, async (context) => {
    const file = join(temporaryFolder(join(tmpdir(), 'henge-trace-'), context.defer), 'requests');
    const servers = await startServers(context, program, { nodes: 1, copies: 1, memoryBytes }, tuning);
    const play = async (part: Uint32Array) => {
      await writeFile(file, encode({ items: part, valueBytes }));
      return replay(placeOf(servers), file);
    };
    const emptyBytes = residentBytes(servers);
    const warmUps = Math.floor(items.length * warmUpShare);
    if (warmUps > 0) await play(items.subarray(0, warmUps));
    const result = await play(items.subarray(warmUps));
    const fullBytes = residentBytes(servers);
    // Henge's store is one mapping of exactly its limit. The heaps of its processes hold no items.
    const cacheBytes = program.product === 'henge' ? memoryBytes : fullBytes - emptyBytes;
    return { ...result, cacheBytes, besideBytes: fullBytes - cacheBytes };
  });
}

/** The format of bench/native/replay.h: item and size, 4 bytes each. */
function encode({ items, valueBytes }: Requests): Uint32Array {
  const words = new Uint32Array(2 * items.length);
  for (const [index, item] of items.entries()) {
    words[2 * index] = item;
    words[2 * index + 1] = valueBytes[item % valueBytes.length] || 1;
  }
  return words;
}
