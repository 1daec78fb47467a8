/**
 * How often caches with the same memory miss on the same trace: Henge's daemon, redis-server (allkeys-lru), memcached,
 * and an exact LRU that needs no memory for its own structure.
 *
 * A cell is a trace at one capacity. The servers pay for their headers, tables and half-empty pages themselves; the LRU
 * is charged the key and the size of Henge's record header for each item. The goal counts only cells of real traces
 * with at least 64 regions. It compares with the other servers from 16 MiB upwards, because below that their own tables
 * fill most of the memory.
 *
 * The LRU spends every byte on items, while Henge also pays for its index, its tables and free regions, which weighs
 * most in a small memory. The same traces chose the store's learned values: LRU, (uses + 1) / age and S3-FIFO in the
 * same regions all missed more often, most of all when the popular items change.
 */

import { formatNumber } from '../src/bench/report/index.js';
import { measureHits } from './measure/hits.js';
import { installedPrograms, type Programs, type ServerName } from './measure/programs.js';
import type { Context, Measurement, Suite } from './suite.js';
import { lruMisses } from './traces/lru.js';
import { readTraces, syntheticTraces, type Trace } from './traces/trace.js';

const MIB = 1024 * 1024;
/** Capacities, as shares of the total size of all distinct items. */
const SHARES = [0.01, 0.03, 0.1, 0.3] as const;
/** The most requests of a trace that are used, so that a run takes only some minutes. */
const REQUESTS_MAX = 4_000_000;
const SYNTHETIC_REQUESTS = 800_000;
/**
 * The smallest memory that a daemon accepts. With regions of 64 KiB a daemon has about 64 of them from 4 MiB on, so
 * every cell counts.
 */
const HENGE_BYTES_MIN = 8 * MIB;
const PEER_BYTES_MIN = 16 * MIB;
/** A key of 20 bytes, a record header of 12, and 6.4 bytes of index. */
const OVERHEAD_BYTES = 39;

interface Cell {
  readonly trace: Trace;
  readonly capacityBytes: number;
}

/** Misses of one cell, by server. */
type Misses = ReadonlyMap<ServerName | 'lru', number>;

export const hitsSuite: Suite = {
  name: 'hits',
  summary:
    'misses on traces at equal bytes, against exact LRU, redis-server and memcached (--traces DIR for real ones)',
  async run(context) {
    const programs = installedPrograms(context);
    const requestsMax = context.isQuick ? 100_000 : REQUESTS_MAX;
    const synthetic = syntheticTraces(Math.min(requestsMax, SYNTHETIC_REQUESTS));
    const real = context.tracesFolder === undefined ? [] : await readTraces(context.tracesFolder, requestsMax);
    if (real.length === 0) context.note('no real traces (--traces DIR): hits.misses is skipped, synthetic traces only');
    return [
      ...figures('hits.misses', await measureAll(context, programs, real)),
      ...figures('hits.synthetic', await measureAll(context, programs, synthetic)),
    ];
  },
};

async function measureAll(context: Context, programs: Programs, traces: readonly Trace[]): Promise<Misses[]> {
  const results: Misses[] = [];
  for (const trace of traces) {
    for (const cell of cellsOf(context, trace)) results.push(await measureCell(context, programs, cell));
  }
  return results;
}

/** Capacities are whole MiB, because memcached accepts no others. */
function cellsOf(context: Context, trace: Trace): Cell[] {
  const totalBytes = trace.valueBytes.reduce((sum, bytes) => sum + bytes + OVERHEAD_BYTES, 0);
  const shares = context.isQuick ? [0.1] : SHARES;
  return shares
    .map((share) => ({ trace, capacityBytes: Math.round((totalBytes * share) / MIB) * MIB }))
    .filter(({ capacityBytes }) => capacityBytes >= HENGE_BYTES_MIN);
}

async function measureCell(context: Context, programs: Programs, { trace, capacityBytes }: Cell): Promise<Misses> {
  const misses = new Map<ServerName | 'lru', number>([['lru', lruMisses(trace, capacityBytes, OVERHEAD_BYTES)]]);
  for (const [name, program] of programs) {
    if (name !== 'henge' && capacityBytes < PEER_BYTES_MIN) continue;
    const result = await measureHits(context, program, { ...trace, memoryBytes: capacityBytes });
    misses.set(name, result.misses);
    if (result.refused > 0) context.note(`${name} refused ${result.refused} sets: ${result.refusal}`);
  }
  const told = [...misses].map(([name, count]) => `${name} ${(count / trace.items.length).toFixed(4)}`);
  context.note(`${trace.name} at ${formatNumber(capacityBytes / MIB)} MiB, miss ratios: ${told.join(', ')}`);
  return misses;
}

/** Geometric mean of the cells' miss ratios, with the misses of all cells together, and the worst cell against LRU. */
function figures(id: string, cells: readonly Misses[]): Measurement[] {
  const against = (peer: ServerName | 'lru') =>
    cells.flatMap((cell) => {
      const ours = cell.get('henge');
      const theirs = cell.get(peer);
      return ours === undefined || theirs === undefined ? [] : [ours / theirs];
    });
  const lru = against('lru');
  if (lru.length === 0) return [];
  const peers: ServerName[] = ['redis-server', 'memcached'];
  const ratio = (name: string, value: number, peer: string): Measurement => ({
    id: name,
    unit: 'x misses',
    values: [value],
    against: { name: peer, values: [1] },
  });
  return [
    ratio(id, geometricMean(lru), 'exact LRU'),
    ratio(`${id}.worst`, Math.max(...lru), 'exact LRU'),
    ...peers
      .filter((peer) => against(peer).length > 0)
      .map((peer) => ratio(`${id}.${peer}`, geometricMean(against(peer)), peer)),
  ];
}

/** The geometric mean, for ratios: it treats half and double alike. */
export function geometricMean(values: readonly number[]): number {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);
}
