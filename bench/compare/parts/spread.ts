/**
 * The usual case of forwarding: three nodes, and plain Redis clients spread over all of them. Against it stands Redis
 * Cluster with clients that send every key to its master. Both get the same keys, which cover all slots.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LOOPBACK } from '../../../rig/ports.js';
import type { Case } from '../../../src/bench/report/index.js';
import { slotOf } from '../../../src/ring/index.js';
import { fill, keyAt, load } from '../../load/native.js';
import { DEPTH, KEYS } from '../../redis/forwarding.js';
import { canRun, type Program, type Servers, startServers } from '../contenders/index.js';
import { type CompareContext, type Part, shareOf } from '../part.js';
import { contenderUnder, contest, shortRounds } from './contest.js';
import { MIB } from './footprint.js';

const SHAPE = { nodes: 3, copies: 1, memoryBytes: 256 * MIB };
/** To each node. */
const CONNECTIONS = 17;
const SET_SHARES = { set: 1, get: 0 };
const FULL = { keys: KEYS, seconds: 0.4, 'warm-up': 0.1 };
const TINY = { keys: 200, seconds: 0.03, 'warm-up': 0 };

const SETTINGS = {
  'Redis port, three nodes':
    `a native load generator, with ${CONNECTIONS} connections to each node, pipelines of ${DEPTH} and values of 100 ` +
    'bytes; plain clients for Henge, and clients that know the slots for Redis Cluster',
};
const NOTE =
  "On three nodes, Henge's clients know nothing of the cluster, so two thirds of their requests are forwarded. The " +
  'clients of Redis Cluster send each master only its own keys, and pay nothing for routing.';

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
    const sides = [];
    for (const program of context.programs) if (canRun(program, SHAPE)) sides.push(await start(context, program));
    const tests = Object.entries(SET_SHARES);
    const cases: Case[] = [];
    for (const [index, [name, setShare]] of tests.entries()) {
      const played = await contest(shareOf(context, 1 / (tests.length - index)), {
        workload: 'spread',
        copies: 1,
        label: 'Redis port, three nodes',
        entrants: sides.map(({ contender, play }) => ({ contender, play: (round) => play(setShare, round) })),
        figures: [{ ...THROUGHPUT, name, words: `${name.toUpperCase()}s per second` }],
        rounds: shortRounds(context),
      });
      cases.push(...played.cases);
    }
    return { cases, contenders: sides.map(({ contender }) => contender), settings: SETTINGS, notes: [NOTE] };
  },
};

async function start(context: CompareContext, program: Program) {
  const size = context.isTiny ? TINY : FULL;
  const servers = await startServers(context, program, SHAPE, { henge: [`--redis=${LOOPBACK}:0`] });
  const folder = await mkdtemp(join(tmpdir(), 'henge-bench-spread-'));
  context.defer(() => rm(folder, { recursive: true, force: true }));
  const ports = join(folder, 'ports');
  await writeFile(ports, (await portsOfKeys(servers, size.keys)).join('\n'));
  // Every side speaks Redis' protocol.
  const place = { product: 'redis', host: LOOPBACK, port: 0 } as const;
  await fill(place, size.keys, { ports });
  const options = { ...size, ports, connections: CONNECTIONS, depth: DEPTH };
  const play = async (setShare: number, round: number): Promise<Round> => {
    const cpuSeconds = servers.cpuSeconds();
    const { operations, seconds, misses } = await load(place, { ...options, 'set-share': setShare, seed: round + 1 });
    if (misses > 0) throw new Error(`${program.name} missed ${misses} keys`);
    return { perSecond: operations / seconds, busy: (servers.cpuSeconds() - cpuSeconds) / (seconds + size['warm-up']) };
  };
  return { contender: contenderUnder('loadgen', servers), play };
}

/** The port for each key. Henge's keys are spread over its nodes, and Redis' go to their masters. */
async function portsOfKeys({ henge, redis }: Servers, keys: number): Promise<(number | undefined)[]> {
  const plain = henge?.nodes.map((node) => Number(node.redis.split(':')[1]));
  const masters = (await redis?.homes()) ?? [];
  return Array.from({ length: keys }, (_, index) => {
    const slot = slotOf(keyAt(index));
    return plain?.[index % plain.length] ?? masters.find(({ first, last }) => slot >= first && slot <= last)?.port;
  });
}
