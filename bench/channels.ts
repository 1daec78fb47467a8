/**
 * Messages delivered to 100 subscribers of the Redis port: one node against Redis, and three against Redis Cluster.
 *
 * `depthN` counts the deliveries a second while each publisher sends N messages at a time, and `.cpu` is the servers'
 * time for one. A round fails if a message is missing. If a round's line shows the generator near 100 %, only the CPU
 * time compares the servers.
 */
import { formatNumber } from '../src/bench/report/index.js';
import { HENGE, type Servers, startServers } from './compare/contenders/index.js';
import { runScript } from './load/child.js';
import type { FanOut, FanOutResult } from './load/fan-out.js';
import { installedRedis } from './measure/programs.js';
import { type Context, type Measurement, measureCases, roundsOf, type Suite, versus } from './suite.js';

const LOAD = { subscribers: 100, publishers: 4, payloadBytes: 100 };
const DEPTHS = [1, 16, 256];

export const channelsSuite: Suite = {
  name: 'channels',
  summary: 'messages delivered to 100 subscribers of the Redis port, against Redis',
  run: (context) =>
    measureCases(context, [
      { name: 'node', measure: () => measure(context, 'channels.node', 1) },
      { name: 'cluster', measure: () => measure(context, 'channels.cluster', 3) },
    ]),
};

async function measure(context: Context, id: string, nodes: number): Promise<Measurement[]> {
  const program = installedRedis(context);
  if (program === undefined) return [];
  const shape = { nodes, copies: 1, memoryBytes: 256 * 2 ** 20 };
  const henge = await startServers(context, HENGE, shape, { henge: ['--redis=127.0.0.1:0'] });
  const redis = await startServers(context, program, shape);
  const [rounds, durationMs] = context.isQuick ? [3, 500] : [9, 2_000];
  const measurements: Measurement[] = [];
  for (const depth of DEPTHS) {
    const name = `${id}.depth${depth}`;
    const results = await roundsOf([henge, redis], rounds, async (servers, round) => {
      const result = await runRound(servers, { ...LOAD, addresses: addressesOf(servers), depth, durationMs });
      const [rate, busy] = [formatNumber(Math.round(result.perSecond)), Math.round(100 * result.busyShare)];
      context.note(`${name} round ${round + 1} ${servers.program.name}: ${rate} /s, generator ${busy} % busy`);
      return result;
    });
    const figure = versus(results, program.name);
    measurements.push(
      figure(name, 'ops/s', ({ perSecond }) => perSecond),
      { ...figure(`${name}.cpu`, 'us/op', ({ cpuMicroseconds }) => cpuMicroseconds), ratio: 'theirs/ours' },
    );
  }
  await Promise.all([henge.stop(), redis.stop()]);
  return measurements;
}

const addressesOf = ({ henge, seeds }: Servers) => henge?.nodes.map((node) => node.redis) ?? seeds;

async function runRound(servers: Servers, load: FanOut) {
  const cpuBefore = servers.cpuSeconds();
  const { delivered, seconds, busyShare } = await runScript<FanOutResult>('load/fan-out', load);
  const cpuMicroseconds = ((servers.cpuSeconds() - cpuBefore) * 1e6) / delivered;
  return { perSecond: delivered / seconds, cpuMicroseconds, busyShare };
}
