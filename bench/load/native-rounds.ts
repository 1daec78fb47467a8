/** Alternating rounds of the native load generator on several servers, with 50 connections to each. */

import type { Histogram } from '../../src/bench/load/index.js';
import { formatNumber } from '../../src/bench/report/index.js';
import { placeOf, type Servers } from '../compare/contenders/index.js';
import { type Context, roundsOf } from '../suite.js';
import { load } from './native.js';

const CONNECTIONS = 50;

export interface NativeSide {
  readonly name: string;
  readonly servers: Servers;
  /** Options of the generator, named as in bench/native/main.cc. */
  readonly options: Readonly<Record<string, string | number>>;
}

export interface NativeRound {
  readonly perSecond: number;
  readonly histogram: Histogram;
  /** The server's CPU time per operation. */
  readonly cpuMicroseconds: number;
}

export function nativeRounds(context: Context, title: string, sides: readonly NativeSide[]): Promise<NativeRound[][]> {
  const [rounds, seconds] = context.isQuick ? [3, 1.5] : [9, 4];
  return roundsOf(sides, rounds, async ({ name, servers, options }, round) => {
    const cpuBefore = servers.cpuSeconds();
    const shape = { connections: CONNECTIONS, seconds, 'warm-up': seconds / 5, seed: round + 1 };
    const result = await load(placeOf(servers), { ...shape, ...options });
    const cpuMicroseconds = ((servers.cpuSeconds() - cpuBefore) * 1e6) / result.operationsAll;
    const perSecond = result.operations / result.seconds;
    const told = `${formatNumber(Math.round(perSecond))} ops/s, p99 ${result.p99} us, ${result.misses} misses`;
    context.note(`${title} round ${round + 1} ${name}: ${told}${result.busy > 0 ? `, ${result.busy} busy` : ''}`);
    return { perSecond, histogram: result.histogram, cpuMicroseconds };
  });
}
