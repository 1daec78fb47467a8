/**
 * How many servers an HTTP port gets, and how they share its connections. Pure.
 *
 * The servers are the HTTP thread, and the processes that it starts under load (pool.ts).
 */
import type { Config } from '../../config/config.js';
import { WORKER_BYTES } from '../../config/memory-advice.js';
import { storedBytesMaxOf } from '../../config/value-limit.js';

const MIB = 2 ** 20;
/** Each call to the data port may bring `--max-value` bytes before any budget can count them. */
const CALLS_BYTES_MAX = { server: 128 * MIB, node: 256 * MIB };
/** More calls in one write save next to nothing. */
const CALLS_MAX = 64;
/** With fewer calls, a further server would only take them from the others. */
const CALLS_MIN = 8;
/** The memory that a further process needs, and that the primary process keeps, with room for buffers. */
const SERVER_BYTES = 256 * MIB;
/** Shares of the time: one server can do the work below the first, and all are short of time above the second. */
const BUSY = { loaded: 0.5, saturated: 0.7 };
/** A server keeps this many times its share of the connections, so that they do not move back and forth. */
const IMBALANCE_MAX = 1.25;

/** What a server did since the last look. */
export interface Load {
  /** The share of the time in which its event loop ran. */
  readonly busy: number;
  /** Connections that used `/v1/cache`. */
  readonly active: number;
}

/** `memoryBytes`: the limit of the machine, or of the node's control group. */
export function serversMaxOf(
  config: Pick<Config, 'workers' | 'memory' | 'maxValue' | 'redisMaxValue'>,
  memoryBytes: number,
): number {
  const { workers, memory } = config;
  const byMemory = (memoryBytes - memory - workers * WORKER_BYTES) / SERVER_BYTES;
  const byCalls = CALLS_BYTES_MAX.node / (CALLS_MIN * storedBytesMaxOf(config));
  return Math.max(1, Math.floor(Math.min(workers, byMemory, byCalls)));
}

/** The calls that each of so many servers may make at a time. */
export function callsMaxOf(valueBytesMax: number, servers: number): number {
  const bytes = Math.min(CALLS_BYTES_MAX.server, CALLS_BYTES_MAX.node / servers);
  return Math.min(CALLS_MAX, Math.floor(bytes / valueBytesMax));
}

/** False if one server could easily do the work of all. */
export const isLoaded = (loads: readonly Load[]): boolean => sumOf(loads, 'busy') >= BUSY.loaded;

/** All servers are short of time, and there are connections for another one. */
export const isSaturated = (loads: readonly Load[]): boolean =>
  sumOf(loads, 'busy') >= BUSY.saturated * loads.length && sumOf(loads, 'active') > loads.length;

/** The connections that one of the servers should give to the others. */
export function surplusOf({ busy, active }: Load, loads: readonly Load[]): number {
  const share = Math.ceil(sumOf(loads, 'active') / loads.length);
  return busy >= BUSY.loaded && active > IMBALANCE_MAX * share ? active - share : 0;
}

const sumOf = (loads: readonly Load[], figure: keyof Load): number =>
  loads.reduce((sum, load) => sum + load[figure], 0);
