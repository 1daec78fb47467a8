/**
 * Goodput against offered load: how much of a cluster's capacity reaches callers in time when they ask for more. Narrow
 * links set the capacity, so it is the same for every product and on every computer. Each cluster has three
 * machines of its own, and all run at once. processor.ts measures full processors.
 */
import { bothWays, type Host, Network, obstacleToShaping } from '../../../rig/network/index.js';
import { type Contender, median } from '../../../src/bench/report/index.js';
import { DEADLINE_MS } from '../../load/available.js';
import { forkScript, responseOf } from '../../load/child.js';
import { accessOf, contenderOf, type Program, type Servers, startServers, withWait } from '../contenders/index.js';
import { WAIT_MS_MAX } from '../contenders/replica-wait.js';
import { type CompareContext, type Part, within } from '../part.js';
import { casesOf, type Figure } from '../parts/contest.js';
import { SHAPE } from '../parts/timelines.js';
import { APPS, fillKeys, type Job, type Kind, type Step } from './load.js';

const KINDS: readonly Kind[] = ['reads', 'writes'];
const VALUE_BYTES = 10_000;
const MULTIPLES = [0.5, 1, 2, 5] as const;
/** Each direction of each machine. */
const LINK = { megabitsPerSecond: 5, queueMs: 50, delayMs: 0.5 };
/** The rest of a full packet is the headers of IP and TCP. */
const PAYLOAD_SHARE = 1_448 / 1_500;
/** The work that Redis clients may queue at a node. A long queue fills the links, and a short one spares replicas. */
const QUEUED_MS = { long: 400, short: 100 };
const FULL = { rounds: 5, keys: 1_500, settleMs: 2_000, countMs: 4_000 };
const TINY = { rounds: 1, keys: 60, settleMs: 100, countMs: 500 };
/** Under the lightest load, a side that serves less than this share of its calls was disturbed. */
const SERVED_SHARE_MIN = 0.9;

const sizeOf = ({ isTiny, isQuick }: CompareContext) => (isTiny ? TINY : isQuick ? { ...FULL, rounds: 1 } : FULL);
const clientOf = ({ product }: Program) => (product === 'henge' ? 'henge' : 'node-redis');

/** Calls a second. A read leaves one machine, and a write enters one for each copy. */
function capacityOf(kind: Kind): number {
  const bytesPerSecond = (SHAPE.nodes * LINK.megabitsPerSecond * 1e6 * PAYLOAD_SHARE) / 8;
  return bytesPerSecond / VALUE_BYTES / (kind === 'writes' ? SHAPE.copies : 1);
}

const queueMaxOf = (kind: Kind, queuedMs: number): number =>
  Math.round((capacityOf(kind) * queuedMs) / 1_000 / SHAPE.nodes / APPS);

interface Side {
  readonly contender: Contender;
  readonly program: Program;
  /** Absent for Henge. */
  readonly queuedMs?: number;
  /** Writes wait for the replica, by WAIT. */
  readonly isWaiting?: true;
}

/** A step for each multiple. */
type Round = Record<Kind, readonly Step[]>;

const shareIn = (round: Round, kind: Kind, step: number): number =>
  (round[kind][step] as Step).timelyPerSecond / capacityOf(kind);

const goodputs = (kind: Kind) =>
  MULTIPLES.map(
    (multiple, step): Figure<Round> => ({
      name: `${kind}/${multiple}x`,
      metric: 'goodput',
      words: `${kind} in time at ${multiple} × capacity`,
      unit: '%',
      better: 'higher',
      // Writes beyond the capacity are acknowledged only by starving the replicas.
      of: (round) => 100 * Math.min(1, shareIn(round, kind, step)),
    }),
  );
const LAGS = MULTIPLES.map(
  (multiple, step): Figure<Round> => ({
    name: `lag/${multiple}x`,
    metric: 'lag',
    words: `replica lag at ${multiple} × capacity`,
    unit: 'ms',
    better: 'lower',
    of: ({ writes }) => Math.min(WAIT_MS_MAX, (writes[step] as Step).lagMs),
  }),
);
const FIGURES = [...KINDS.flatMap(goodputs), ...LAGS];

const NOTE =
  "Under overload, Redis's client has two queue limits that were fitted to the links and the values, which favours " +
  "Redis. Henge's client has its defaults. Without WAIT, Redis acknowledges a write before the replica has it, so " +
  'read its goodput of writes together with the lag. Writes beyond 100 % cannot be replicated, and do not count.';
const CROWDED = 'Goodput was not measured reliably: calls failed or were late at half the capacity.';

export const goodputPart: Part = {
  name: 'goodput',
  seconds: (context) => 60 * sizeOf(context).rounds,
  async run(context) {
    const obstacle = obstacleToShaping();
    if (obstacle !== undefined) return { notes: [`Goodput was not measured: ${obstacle}.`] };
    const { rounds } = sizeOf(context);
    const label = 'overload';
    // The links decide, so Valkey beside Redis would only crowd the cores.
    const peer = context.programs.find(({ product }) => product === 'redis' || product === 'valkey');
    const sides = context.programs.filter((one) => one.product === 'henge' || one === peer).flatMap(sidesOf);
    const results = sides.map((side) => [side, [] as Round[]] as const);
    for (let round = 0; round < rounds; round++) {
      context.progress(`${label}: round ${round + 1}`, round / rounds);
      const seen = await within(context, (scope) => play(scope, sides));
      for (const [index, one] of seen.entries()) results[index]?.[1].push(one);
    }
    const isCrowded = results.some(([, all]) =>
      KINDS.some((kind) => median(all.map((round) => shareIn(round, kind, 0))) < SERVED_SHARE_MIN * MULTIPLES[0]),
    );
    return {
      contenders: sides.map(({ contender }) => contender),
      cases: casesOf({ workload: 'goodput', copies: SHAPE.copies, label, figures: FIGURES }, results),
      settings: settingsOf(context),
      notes: [NOTE, ...(isCrowded ? [CROWDED] : [])],
    };
  },
};

function sidesOf(program: Program): Side[] {
  const plain = contenderOf({ program, shape: SHAPE }, clientOf(program));
  if (program.product === 'henge') return [{ contender: plain, program }];
  const sides = Object.entries(QUEUED_MS).map(([length, queuedMs]) => {
    const name = `${plain.server} (${plain.client}, ${length} queue)`;
    return { contender: { ...plain, id: `${plain.id}/${length}-queue`, name }, program, queuedMs };
  });
  return [...sides, ...sides.map((side): Side => ({ ...side, contender: withWait(side.contender), isWaiting: true }))];
}

async function play(context: CompareContext, sides: readonly Side[]): Promise<Round[]> {
  const network = await Network.open();
  context.defer(() => network[Symbol.asyncDispose]());
  network.addLocalHost();
  const clusters = await Promise.all(
    sides.map(async (side) => ({ ...side, servers: await startCluster(context, network, side.program) })),
  );
  return Promise.all(
    clusters.map(async (cluster) => ({
      reads: await within(context, (scope) => offer(scope, cluster, 'reads')),
      writes: await within(context, (scope) => offer(scope, cluster, 'writes')),
    })),
  );
}

async function startCluster(context: CompareContext, network: Network, program: Program): Promise<Servers> {
  const hosts: Host[] = [];
  while (hosts.length < SHAPE.nodes) hosts.push(await network.addHost());
  const servers = await startServers(context, program, { ...SHAPE, hosts });
  await fillKeys(accessOf(servers, clientOf(program)), { ...sizeOf(context), valueBytes: VALUE_BYTES });
  for (const host of hosts) await network.shape(bothWays(host), LINK);
  return servers;
}

/** The load's process ends with the context, and takes its unanswered calls with it. */
async function offer(
  context: CompareContext,
  { servers, queuedMs, isWaiting }: Side & { readonly servers: Servers },
  kind: Kind,
): Promise<Step[]> {
  const masters = await servers.redis?.homes();
  const job: Job = {
    ...sizeOf(context),
    kind,
    valueBytes: VALUE_BYTES,
    capacity: capacityOf(kind),
    multiples: MULTIPLES,
    access: {
      ...accessOf(servers, clientOf(servers.program)),
      options: { deadlineMs: DEADLINE_MS },
      ...(queuedMs && { queueMax: queueMaxOf(kind, queuedMs) }),
      ...(isWaiting && kind === 'writes' && { waitsAt: masters }),
    },
    masters,
  };
  return responseOf(forkScript(context, 'compare/goodput/load', job, 'load'));
}

function settingsOf(context: CompareContext): Record<string, string> {
  const { settleMs, countMs } = sizeOf(context);
  const capacities = KINDS.map((kind) => `${Math.round(capacityOf(kind))} ${kind}`).join(' or ');
  const limits = (kind: Kind) => Object.values(QUEUED_MS).map((queuedMs) => queueMaxOf(kind, queuedMs));
  return {
    Overload:
      `three machines with ${LINK.megabitsPerSecond} Mbit/s each way and 2 copies carry ` +
      `${capacities} of ${VALUE_BYTES / 1_000} kB a second. The load ` +
      `rises every ${(settleMs + countMs) / 1_000} s, and the last ${countMs / 1_000} s of each step count`,
    'Clients under overload':
      `${APPS} for each cluster, with ${DEADLINE_MS} ms for a call. node-redis: commandsQueueMaxLength ` +
      KINDS.map((kind) => `${limits(kind).join(' or ')} for ${kind}`).join(', and '),
    'Replica lag': `the longest wait of a small write for both copies, up to ${WAIT_MS_MAX / 1_000} s`,
  };
}
