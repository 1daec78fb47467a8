/** Thousands of busy connections to one server. */

import { setTimeout as sleep } from 'node:timers/promises';
import { formatNumber } from '../../../src/bench/report/index.js';
import { fill, type LoadResult, load } from '../../load/native.js';
import { CALL_P99 } from '../../percentiles.js';
import { CONNECTIONS, KEYS, LIMIT, lackOfFiles, rateOf } from '../../strain/connections.js';
import { placeOf, type Servers, startServers } from '../contenders/index.js';
import type { Part } from '../part.js';
import { contenderUnder, contest, type Entrant, shortRounds } from './contest.js';
import { MIB } from './footprint.js';

const SHAPE = { nodes: 1, copies: 1, memoryBytes: 256 * MIB };
const BACKLOG = 4_096;
const TUNING = {
  henge: [`--max-connections=${LIMIT}`],
  redis: { maxclients: LIMIT, 'tcp-backlog': BACKLOG },
  memcached: ['-c', `${LIMIT}`, '-b', `${BACKLOG}`],
};
/** Opening the connections takes longer than a round, so shorter rounds would save little. */
const FULL = { connections: CONNECTIONS, keys: KEYS, seconds: 0.8, 'warm-up': 0.3 };
const TINY = { connections: 100, keys: 200, seconds: 0.03, 'warm-up': 0 };
/** Servers are idle when they take less than this share of a core between two polls. */
const IDLE = { share: 0.1, pollMs: 30, pollsMax: 100 };

export const connectionsPart: Part = {
  name: 'connections',
  seconds: ({ isQuick }) => (isQuick ? 25 : 90),
  async run(context) {
    const size = context.isTiny ? TINY : FULL;
    const lack = context.isTiny ? undefined : lackOfFiles();
    if (lack !== undefined) return { notes: [`Thousands of connections were not measured, since ${lack}.`] };
    const entrants: Entrant<LoadResult>[] = [];
    for (const program of context.programs) {
      const servers = await startServers(context, program, SHAPE, TUNING);
      await fill(placeOf(servers), size.keys);
      entrants.push({
        contender: contenderUnder('loadgen', servers),
        play: (round) => load(placeOf(servers), { ...size, depth: 1, seed: round + 1 }).finally(() => settled(servers)),
      });
    }
    const { cases, contenders } = await contest(context, {
      workload: 'connections',
      copies: 1,
      label: `${formatNumber(size.connections)} connections`,
      entrants,
      figures: [
        { metric: 'rate', words: 'calls per second', unit: 'calls/s', better: 'higher', of: rateOf },
        { metric: 'p99', words: 'p99 latency', unit: 'ms', better: 'lower', ...CALL_P99 },
      ],
      rounds: shortRounds(context),
    });
    const Connections = 'a native load generator, one request in flight on each, 90 % gets and 10 % sets of 100 bytes';
    return { cases, contenders, settings: { Connections } };
  },
};

/** Closing thousands of connections takes a while, on the core that the next side needs. */
async function settled(servers: Servers): Promise<void> {
  for (let poll = 0; poll < IDLE.pollsMax; poll++) {
    const before = servers.cpuSeconds();
    await sleep(IDLE.pollMs);
    if ((servers.cpuSeconds() - before) * 1_000 < IDLE.share * IDLE.pollMs) return;
  }
}
