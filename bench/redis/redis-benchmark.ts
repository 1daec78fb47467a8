/** Runs Redis' own load generator, and compares two sides under it in alternating rounds. */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { isInstalled } from '../../rig/process.js';
import { formatNumber } from '../../src/bench/report/index.js';
import { loadCommand, type Servers } from '../compare/contenders/index.js';
import { type Context, type Measurement, roundsOf, versus } from '../suite.js';

export const TESTS = ['set', 'get', 'incr'] as const;

export interface Side {
  readonly name: string;
  /** HOST:PORT of a Redis port. */
  readonly address: string;
  readonly servers: Pick<Servers, 'cpuSeconds'>;
}

export interface Load {
  readonly test: (typeof TESTS)[number] | 'evalsha' | 'sadd';
  /** The rest of the command, for one that redis-benchmark does not know. */
  readonly words?: readonly string[];
  /** Requests in each connection's pipeline. */
  readonly depth: number;
  /** Number of random keys; by default redis-benchmark uses one key. */
  readonly keys?: number;
  /** The path of redis-benchmark; by default it is found on PATH. */
  readonly generator?: string;
  /** It reads the slot map, and sends each master keys from all its slots. */
  readonly isCluster?: boolean;
}

export interface Round {
  readonly perSecond: number;
  readonly cpuMicroseconds: number;
}

export const CONNECTIONS = 50;
/** The requests of the warm-up, whose rate decides how many fill a round. */
const WARM_UP_REQUESTS = 10_000;

export function hasGenerator(context: Context): boolean {
  if (isInstalled('redis-benchmark')) return true;
  context.note('redis-benchmark is not installed: skipped');
  return false;
}

/**
 * The rates of `ours` against `theirs` as `ID`, and the servers' CPU time per request as `ID.cpu`. The generator has
 * one core too, so it can be what limits a rate.
 */
export async function match(
  context: Context,
  id: string,
  [ours, theirs]: [Side, Side],
  load: Load,
): Promise<Measurement[]> {
  const [rounds, seconds] = context.isQuick ? [3, 0.5] : [9, 2];
  // In cluster mode the generator's clock has steps of a quarter of a second, so it needs longer runs.
  const [warmUps, lengths] = load.isCluster ? [10, 2] : [1, 1];
  const entrants: { side: Side; requests: number }[] = [];
  for (const side of [ours, theirs]) {
    const { perSecond } = await runRound(side, load, warmUps * WARM_UP_REQUESTS * Math.min(load.depth, 8));
    entrants.push({ side, requests: Math.ceil(perSecond * seconds * lengths) });
  }
  const results = await roundsOf(entrants, rounds, async ({ side, requests }, round) => {
    const result = await runRound(side, load, requests);
    context.note(`${id} round ${round + 1} ${side.name}: ${formatNumber(Math.round(result.perSecond))} /s`);
    return result;
  });
  const figure = versus(results, theirs.name);
  return [
    figure(id, 'ops/s', ({ perSecond }) => perSecond),
    { ...figure(`${id}.cpu`, 'us/op', ({ cpuMicroseconds }) => cpuMicroseconds), ratio: 'theirs/ours' },
  ];
}

/** redis-benchmark ends with an error if a reply is one. */
export async function runRound({ address, servers }: Side, load: Load, requests: number): Promise<Round> {
  const { test, depth, keys, generator = 'redis-benchmark' } = load;
  const [host = '', port = ''] = address.split(':');
  const shape = ['-c', CONNECTIONS, '-P', depth, '-n', requests, ...(keys ? ['-r', keys] : [])].map(String);
  const what = load.words === undefined ? ['-t', test] : [test, ...load.words];
  const mode = load.isCluster ? ['--cluster', '--csv'] : ['--csv'];
  const [program, ...words] = loadCommand([generator, '-h', host, '-p', port, ...shape, ...mode, ...what]);
  const cpuBefore = servers.cpuSeconds();
  const { stdout } = await promisify(execFile)(program, words);
  const perSecond = Number(new RegExp(`^"${test}(?: [^"]*)?","([\\d.]+)"`, 'im').exec(stdout)?.[1]);
  if (!(perSecond > 0)) throw new Error(`redis-benchmark reported no rate: ${stdout}`);
  return { perSecond, cpuMicroseconds: ((servers.cpuSeconds() - cpuBefore) * 1e6) / requests };
}
