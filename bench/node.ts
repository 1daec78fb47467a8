/**
 * One node against redis-server, valkey-server and memcached, each with one worker thread. The native load generator
 * uses 50 connections, 90 % gets and 10 % sets of 100-byte values over 100,000 existing keys. The server runs on one
 * core and the generator on the other. Every response is checked.
 *
 * The generator never sleeps for long: the server's core would have to wake it, which it need not do for callers on
 * other machines. With few requests in flight the kernel takes most of every server's time, so the ratios are near 1.
 */

import { PEERS, placeOf, type Servers, startServers } from './compare/contenders/index.js';
import { fill } from './load/native.js';
import { type NativeRound, nativeRounds } from './load/native-rounds.js';
import { installedPrograms } from './measure/programs.js';
import { CALL_P99 } from './percentiles.js';
import { type Measurement, type Suite, versus } from './suite.js';

const KEYS = 100_000;
const DEPTHS = [1, 4, 32] as const;
const SHAPE = { nodes: 1, copies: 1, memoryBytes: 2 ** 30 };

export const nodeSuite: Suite = {
  name: 'node',
  summary: 'one node against redis-server, valkey-server and memcached, under a native load generator',
  async run(context) {
    const started: { name: string; servers: Servers }[] = [];
    for (const [name, program] of installedPrograms(context, PEERS)) {
      const servers = await startServers(context, program, SHAPE);
      await fill(placeOf(servers), KEYS);
      started.push({ name, servers });
    }
    const measurements: Measurement[] = [];
    for (const depth of DEPTHS) {
      const sides = started.map((side) => ({ ...side, options: { keys: KEYS, depth } }));
      const [ours = [], ...theirs] = await nativeRounds(context, `depth ${depth}`, sides);
      measurements.push(...sides.slice(1).flatMap(({ name }, at) => figures(depth, name, [ours, theirs[at] ?? []])));
    }
    return measurements;
  },
};

/** The goal compares Henge with redis-server. The other comparisons and the latencies only inform. */
function figures(depth: number, peer: string, rounds: readonly NativeRound[][]): Measurement[] {
  const figure = versus(rounds, peer);
  const tail = peer === 'redis-server' ? '' : `.${peer}`;
  return [
    figure(`node.depth${depth}${tail}`, 'ops/s', ({ perSecond }) => perSecond),
    figure(`node.p99.${depth}${tail}`, 'ms', CALL_P99),
    { ...figure(`node.cpu${depth}${tail}`, 'us/op', ({ cpuMicroseconds }) => cpuMicroseconds), ratio: 'theirs/ours' },
  ];
}
