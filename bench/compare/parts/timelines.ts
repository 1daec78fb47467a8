/**
 * What an ordinary client sees while a node joins, and while one is killed: Henge beside Redis Cluster with replicas.
 * Both have three nodes or masters, two copies, and the same data, memory, cores and rate of calls.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Timeline } from '../../../src/bench/report/index.js';
import { Henge } from '../../../src/index.js';
import { LEASE_MS } from '../../failover/load.js';
import { begun, ended } from '../../rebalance/change.js';
import type { BenchCluster } from '../../targets/cluster.js';
import { wholeAgain } from '../../targets/copies.js';
import { accessOf, contenderOf, type Program, type Servers, startServers } from '../contenders/index.js';
import { type CompareContext, type Part, within } from '../part.js';
import { MIB } from './footprint.js';
import { VALUE_BYTES, Witness, WRITE_EVERY } from './witness.js';

const SHAPE = { nodes: 3, copies: 2, memoryBytes: 256 * MIB };
const TUNING = {
  henge: [`--lease-ttl=${LEASE_MS}ms`],
  // By default Redis waits 15 s for a dead master, and refuses all keys while some slots have none.
  redis: { 'cluster-node-timeout': LEASE_MS, 'cluster-require-full-coverage': 'no' },
};
/** `killMs` is how long a kill is watched: longer than the failover of any contender. */
const SIZES = {
  full: { keys: 100_000, rate: 5_000, warmUpMs: 3_000, quietMs: 4_000, killMs: 8_000, afterMs: 2_000 },
  quick: { keys: 20_000, rate: 5_000, warmUpMs: 1_000, quietMs: 1_500, killMs: 7_000, afterMs: 500 },
  tiny: { keys: 500, rate: 500, warmUpMs: 50, quietMs: 250, killMs: 500, afterMs: 0 },
};
type Size = (typeof SIZES)['full'];

const sizeOf = ({ isTiny, isQuick }: CompareContext) => (isTiny ? SIZES.tiny : isQuick ? SIZES.quick : SIZES.full);

/** With auto-pipelining, ioredis fails calls while slots move. */
const clientOf = ({ product }: Program) => (product === 'henge' ? 'henge' : 'ioredis');

interface Scene {
  readonly servers: Servers;
  readonly size: Size;
  /** Labels this moment, and returns it. */
  mark(label: string): number;
  note(sentence: string): void;
}

/** Makes a change. Resolves to the span in which its p99 is taken. */
type Change = (scene: Scene) => Promise<readonly [fromMs: number, toMs: number]>;

const join: Change = async ({ servers: { henge, redis, program }, mark, note }) => {
  const sinceMs = performance.now();
  mark('node starts');
  if (henge !== undefined) {
    const moving = begun(henge, sinceMs).then(() => mark('slots move'));
    const [fromMs] = await Promise.all([moving, henge.join('d')]);
    await ended(henge, sinceMs, 'abcd');
    return [fromMs, mark('done')];
  }
  await redis?.add();
  const fromMs = mark('slots move');
  note(`In the join, ${program.name} gets a master and its replica, and moves slots by ${await redis?.migrate()}.`);
  return [fromMs, mark('done')];
};

const kill: Change = async ({ servers: { henge, redis }, size, mark }) => {
  const fromMs = mark('kill -9');
  const coordinator = henge?.nodes.find(({ log }) => log.some(({ event }) => event === 'coordinator'));
  if (henge !== undefined && coordinator === undefined) throw new Error('no node coordinates');
  coordinator?.abandon();
  redis?.kill(1);
  await sleep(size.killMs);
  return [fromMs, fromMs + size.killMs];
};

export const joinPart = partOf('join', join, () => [
  'The p99 of a join is that of the calls that were due while slots moved. The new servers share the cores of the old.',
]);

export const killPart = partOf('kill', kill, ({ killMs }) => [
  `The p99 of a kill is that of all calls of the next ${killMs / 1_000} s, the failed ones included. Henge loses its ` +
    'coordinator, with a third of the leaders and of the replicas; Redis Cluster loses one master and no replica.',
  'Henge also notices a killed process by its closed port, before the lease ends, which Redis Cluster does not. If a ' +
    "machine falls silent instead, Henge's writes wait for the whole lease too.",
  'In a failover each client keeps its defaults. The client of Henge reads from replicas and gives up a call after ' +
    '1 s; ioredis reads from masters only and gives up after 16 attempts.',
]);

function partOf(event: 'join' | 'kill', change: Change, notesOf: (size: Size) => string[]): Part {
  return {
    name: event,
    seconds: (context) => programsOf(context).length * (context.isQuick ? 13 : 23),
    async run(context) {
      const [programs, size] = [programsOf(context), sizeOf(context)];
      const notes = notesOf(size);
      const timelines: Timeline[] = [];
      for (const [index, program] of programs.entries()) {
        context.progress(`${event}: ${program.name}`, index / programs.length);
        const contender = contenderOf({ program, shape: SHAPE }, clientOf(program)).id;
        const seen = await within(context, (scope) => watch(scope, program, change, notes));
        timelines.push({ id: `${event}/${contender}`, event, contender, ...seen });
      }
      const contenders = programs.map((program) => contenderOf({ program, shape: SHAPE }, clientOf(program)));
      return { contenders, timelines, notes, settings: settingsOf(size) };
    },
  };
}

/** A quick run has time for one peer. A tiny one has none: a Redis Cluster takes seconds to form. */
function programsOf({ programs, isQuick, isTiny }: CompareContext): readonly Program[] {
  const clusters = programs.filter(({ id }) => ['henge', 'redis', 'valkey'].includes(id));
  return clusters.slice(0, isTiny ? 1 : isQuick ? 2 : undefined);
}

async function watch(context: CompareContext, program: Program, change: Change, notes: string[]) {
  const size = sizeOf(context);
  const servers = await startServers(context, program, SHAPE, TUNING);
  if (servers.henge !== undefined) await whole(servers.henge);
  const witness = await Witness.start(context, { access: accessOf(servers, clientOf(program)), ...size });
  await sleep(size.quietMs);
  const quiet = [0, witness.elapsedMs] as const;
  const marks: { atMs: number; label: string }[] = [];
  const mark = (label: string): number => {
    const atMs = witness.elapsedMs;
    marks.push({ atMs, label });
    return atMs;
  };
  const span = await change({ servers, size, mark, note: (sentence) => notes.push(sentence) });
  await sleep(size.afterMs);
  return { marks, ...(await witness.stop({ quiet, change: span })) };
}

/** Nodes that start together serve before all their replicas are in sync. */
async function whole({ seeds, nodes }: BenchCluster): Promise<void> {
  await using client = await Henge.connect({ seeds: [...seeds], deadlineMs: 30_000 });
  if (!Number.isFinite(await wholeAgain(client, nodes, SHAPE.copies))) throw new Error('the replicas are not in sync');
}

function settingsOf({ keys, rate }: Size): Record<string, string> {
  return {
    'Join and kill':
      `3 nodes or masters, 2 copies, ${(SHAPE.nodes * SHAPE.memoryBytes) / MIB} MiB in all, ${keys} keys of ` +
      `${VALUE_BYTES} bytes; ${rate} calls/s in an open loop, ${100 / WRITE_EVERY} % writes at the default level ` +
      '(the leader alone acknowledges), from a client without priority',
    'Failure detection':
      `Henge: a lease of ${LEASE_MS} ms, with a folder as registry. Redis Cluster: cluster-node-timeout ${LEASE_MS}, ` +
      'cluster-require-full-coverage no',
  };
}
