/**
 * The same pipelined load at the leader of its keys, and at another node that forwards it. The forwarder has so little
 * weight that it leads almost no slot. On a machine with two cores both nodes share one.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { BenchCluster } from '../../rig/bench-cluster.js';
import { total } from '../../rig/copies.js';
import type { Node } from '../../rig/node.js';
import { formatNumber } from '../../src/bench/report/index.js';
import { Henge } from '../../src/index.js';
import { SLOTS } from '../../src/ring/index.js';
import { HENGE, type Program, startServers } from '../compare/contenders/index.js';
import { runRound } from '../measure/client.js';
import { type Case, type Context, type Measurement, roundsOf, versus } from '../suite.js';
import { hasGenerator, match, type Side, TESTS } from './redis-benchmark.js';

const SHAPE = { nodes: 2, copies: 1, memoryBytes: 256 * 2 ** 20 };
export const KEYS = 100_000;
export const DEPTH = 16;
const IN_FLIGHT = 512;
const FORWARDER_WEIGHT = 0.001;
const FORWARDER_SLOTS_MAX = SLOTS / 200;
const MOVE_MS_MAX = 60_000;
const POLL_MS = 50;

export const forwarding: Case = {
  name: 'forwarding',
  async measure(context) {
    const { servers, forwarder, leader } = await startForwarding(context, HENGE);
    const measurements = [await matchClients(context, forwarder, leader)];
    if (!hasGenerator(context)) return measurements;
    const sides: [Side, Side] = [
      { name: 'forwarded', address: forwarder.redis, servers },
      { name: 'direct', address: leader.redis, servers },
    ];
    for (const test of TESTS) {
      measurements.push(
        ...(await match(context, `redis.forwarded.${test}`, sides, { test, depth: DEPTH, keys: KEYS })),
      );
    }
    return measurements;
  },
};

export async function startForwarding(context: Context, program: Program) {
  const servers = await startServers(context, program, SHAPE, { henge: ['--redis=127.0.0.1:0'] });
  const cluster = servers.henge as BenchCluster;
  const [forwarder, leader] = [cluster.node('a'), cluster.node('b')];
  await moveSlotsFrom(forwarder, cluster);
  return { servers, forwarder, leader };
}

async function moveSlotsFrom(forwarder: Node, cluster: BenchCluster): Promise<void> {
  await using client = await Henge.connect({ seeds: [...cluster.seeds] });
  await cluster.ask(`${forwarder.name}/weight?value=${FORWARDER_WEIGHT}`);
  const untilMs = performance.now() + MOVE_MS_MAX;
  while (
    (await total(client, [forwarder], 'slots')) > FORWARDER_SLOTS_MAX ||
    (await client.topology()).next !== undefined
  ) {
    if (performance.now() > untilMs) throw new Error(`${forwarder.name} did not give up its slots`);
    await sleep(POLL_MS);
  }
}

/** Henge's client with `forward: 'always'` against the same client on its own connection to the leader. */
async function matchClients(context: Context, forwarder: Node, leader: Node): Promise<Measurement> {
  const id = 'redis.forwarded.client';
  const [rounds, durationMs] = context.isQuick ? [3, 600] : [9, 3_000];
  const traffic = { kind: 'strings', keys: KEYS / 10, leader: leader.name } as const;
  const load = { traffic, inFlight: IN_FLIGHT, warmupMs: durationMs / 2, durationMs, isFilling: true };
  const rates = await roundsOf(['always', 'never'] as const, rounds, async (forward, round) => {
    const { perSecond } = await runRound({ client: 'henge', seeds: [forwarder.address], options: { forward } }, load);
    context.note(`${id} round ${round + 1} forward ${forward}: ${formatNumber(Math.round(perSecond))} /s`);
    return perSecond;
  });
  return versus(rates, 'direct')(id, 'ops/s', Number);
}
