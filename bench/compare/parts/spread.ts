/**
 * The usual case of forwarding: three nodes, and plain Redis clients spread over all of them. Against it stands Redis
 * Cluster with clients that send every key to its master.
 */
import type { Case } from '../../../src/bench/report/index.js';
import { DEPTH, KEYS } from '../../redis/forwarding.js';
import { runRound } from '../../redis/redis-benchmark.js';
import { canRun, INSTALL, type Program, startServers } from '../contenders/index.js';
import { type CompareContext, type Part, shareOf } from '../part.js';
import { contenderUnder, contest, type Entrant, shortRounds } from './contest.js';
import { MIB } from './footprint.js';
import { findGenerator } from './forwarding.js';

const SHAPE = { nodes: 3, copies: 1, memoryBytes: 256 * MIB };
/** To each node. */
const CONNECTIONS = 17;
/** The sets come first, so that the gets find their keys. */
const TESTS = ['set', 'get'] as const;
/** For each node's generator. */
const FULL = { keys: Math.round(KEYS / SHAPE.nodes), warmUpRequests: 1.5 * KEYS, seconds: 0.4 };
const TINY = { keys: 200, warmUpRequests: 2_000, seconds: 0.02 };

const NOTE =
  "On three nodes, Henge's clients know nothing of the cluster, so two thirds of their requests are forwarded. The " +
  'clients of Redis Cluster send each master only its own keys, by a hash tag, and pay nothing for routing.';

interface Round {
  readonly perSecond: number;
  /** The servers' share of a core. */
  readonly busy: number;
}

const THROUGHPUT = {
  metric: 'rate',
  unit: 'calls/s',
  better: 'higher',
  of: ({ perSecond }: Round) => perSecond,
  busyOf: ({ busy }: Round) => busy,
} as const;

export const spreadPart: Part = {
  name: 'spread',
  seconds: ({ isQuick }) => (isQuick ? 25 : 45),
  async run(context) {
    const generator = findGenerator();
    if (generator === undefined) {
      return { notes: [`Three Redis ports were not measured, since that needs redis-benchmark: ${INSTALL.redis}`] };
    }
    const { keys, warmUpRequests, seconds } = context.isTiny ? TINY : FULL;
    // A tiny run has no peer: a Redis Cluster takes seconds to form.
    const programs = context.programs.filter((one) => canRun(one, SHAPE)).slice(0, context.isTiny ? 1 : undefined);
    const sides = [];
    for (const program of programs) sides.push(await start(context, program));
    const cases: Case[] = [];
    for (const [index, test] of TESTS.entries()) {
      const entrants: Entrant<Round>[] = [];
      for (const { contender, servers, ports } of sides) {
        const load = { test, depth: DEPTH, keys, generator, connections: CONNECTIONS };
        // All generators send equally many requests, so the slowest one gives the time of the round.
        const play = async (requests: number): Promise<Round> => {
          const cpuSeconds = servers.cpuSeconds();
          const rounds = await Promise.all(
            ports.map(({ address, tag }) =>
              runRound({ name: address, address, servers }, { ...load, prefix: tag }, requests),
            ),
          );
          const slowest = Math.min(...rounds.map(({ perSecond }) => perSecond));
          return {
            perSecond: ports.length * slowest,
            busy: ((servers.cpuSeconds() - cpuSeconds) * slowest) / requests,
          };
        };
        const perPort = (await play(warmUpRequests)).perSecond / ports.length;
        const requests = Math.max(8 * CONNECTIONS * DEPTH, Math.ceil(perPort * seconds));
        entrants.push({ contender, play: () => play(requests) });
      }
      const words = `${test.toUpperCase()}s per second`;
      const played = await contest(shareOf(context, 1 / (TESTS.length - index)), {
        workload: 'spread',
        copies: 1,
        label: 'Redis port, three nodes',
        entrants,
        figures: [{ ...THROUGHPUT, name: test, words }],
        rounds: shortRounds(context),
      });
      cases.push(...played.cases);
    }
    const settings = {
      'Redis port, three nodes':
        `a redis-benchmark for each node, with ${CONNECTIONS} connections and pipelines of ${DEPTH}; plain clients ` +
        'for Henge, and clients that know the slots for Redis Cluster',
    };
    return { cases, contenders: sides.map(({ contender }) => contender), settings, notes: [NOTE] };
  },
};

async function start(context: CompareContext, program: Program) {
  const servers = await startServers(context, program, SHAPE, { henge: ['--redis=127.0.0.1:0'] });
  const plain = servers.henge?.nodes.map(({ name, redis }) => ({ address: redis, tag: `key-${name}` }));
  const ports = plain ?? (await servers.redis?.homes()) ?? [];
  return { contender: contenderUnder('redis-benchmark', servers), servers, ports };
}
