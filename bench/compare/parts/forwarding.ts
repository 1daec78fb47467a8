/**
 * A Redis client without cluster support, with the load of the suite `redis`. It talks to a node of Henge that must
 * forward its requests, or to a single Redis or Valkey server that has the keys itself.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Case } from '../../../src/bench/report/index.js';
import { DEPTH, KEYS, startForwarding } from '../../redis/forwarding.js';
import { CONNECTIONS, type Round, runRound, type Side } from '../../redis/redis-benchmark.js';
import { findProgram, INSTALL, type Program, startServers } from '../contenders/index.js';
import { type CompareContext, type Part, shareOf } from '../part.js';
import { contenderUnder, contest, type Entrant, shortRounds } from './contest.js';
import { MIB } from './footprint.js';

const ALONE = { nodes: 1, copies: 1, memoryBytes: 512 * MIB };
/** The sets come first, so that the gets find their keys. */
const TESTS = ['set', 'get'] as const;
const FULL = { keys: KEYS, warmUpRequests: 4 * KEYS, seconds: 0.25 };
const TINY = { keys: 200, warmUpRequests: 2_000, seconds: 0.02 };

const NOTE =
  'Forwarding is at its worst: the node that gets the requests leads almost no key, and shares the cores of the ' +
  'leader. Redis Cluster does not forward, so the peer is a single server that has all keys.';

export const forwardingPart: Part = {
  name: 'forwarding',
  seconds: ({ isQuick }) => (isQuick ? 15 : 40),
  async run(context) {
    const generator = findGenerator();
    if (generator === undefined) {
      return { notes: [`Forwarding was not measured, since it needs redis-benchmark: ${INSTALL.redis}`] };
    }
    const { keys, warmUpRequests, seconds } = context.isTiny ? TINY : FULL;
    const sides = [];
    for (const program of context.programs)
      if (program.product !== 'memcached') sides.push(await start(context, program));
    const cases: Case[] = [];
    for (const [index, test] of TESTS.entries()) {
      const load = { test, depth: DEPTH, keys, generator };
      const entrants: Entrant<Round>[] = [];
      for (const { contender, side } of sides) {
        const { perSecond } = await runRound(side, load, warmUpRequests);
        // Fewer requests than one for each place in the pipelines take no measurable time.
        const requests = Math.max(4 * CONNECTIONS * DEPTH, Math.ceil(perSecond * seconds));
        entrants.push({ contender, play: () => runRound(side, load, requests) });
      }
      const words = `${test.toUpperCase()}s per second`;
      const played = await contest(shareOf(context, 1 / (TESTS.length - index)), {
        workload: 'forwarding',
        copies: 1,
        label: 'Redis port, forwarded',
        entrants,
        figures: [{ name: test, metric: 'rate', words, unit: 'calls/s', better: 'higher', of: (one) => one.perSecond }],
        rounds: shortRounds(context),
      });
      cases.push(...played.cases);
    }
    const settings = { Forwarding: `redis-benchmark with ${CONNECTIONS} connections and pipelines of ${DEPTH}` };
    return { cases, contenders: sides.map(({ contender }) => contender), settings, notes: [NOTE] };
  },
};

/** The path of redis-benchmark. */
function findGenerator(): string | undefined {
  const redis = findProgram('redis');
  const generator = redis && join(dirname(redis.server), 'redis-benchmark');
  return generator !== undefined && existsSync(generator) ? generator : undefined;
}

async function start(context: CompareContext, program: Program) {
  const forwarding = program.product === 'henge' ? await startForwarding(context, program) : undefined;
  const servers = forwarding?.servers ?? (await startServers(context, program, ALONE));
  const side: Side = { name: program.name, address: forwarding?.forwarder.redis ?? servers.seeds[0] ?? '', servers };
  return { contender: contenderUnder('redis-benchmark', servers), side };
}
