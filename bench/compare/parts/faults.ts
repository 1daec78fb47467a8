/**
 * What clients see when one machine of three is killed, or falls silent. A peer's three clients watch the same fault
 * side by side, each on keys of its own. Henge's cluster has as many clients, so that the load is the same.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { formatNumber } from '../../../src/bench/report/index.js';
import { AVAILABLE_CLIENTS, AVAILABLE_SETTINGS, type AvailableClient, DEADLINE_MS } from '../../load/available.js';
import { PacedProcess } from '../../load/paced-process.js';
import { type Cluster, machineOf } from '../../measure/membership.js';
import { contenderOf, type Program } from '../contenders/index.js';
import type { CompareContext, Part } from '../part.js';
import { contest, type Entrant, type Figure } from './contest.js';
import {
  count,
  DETECTION,
  LOAD,
  onFreshCluster,
  P99,
  programsOf,
  QUICK_TIMEOUT_MS,
  roundsOf,
  type Seen,
  SHAPE,
  timelinesOf,
  WORST,
} from './timelines.js';

/** For each client. `faultMs` is how long a fault is watched beyond the time that its detection may take. */
const SIZES = {
  full: { keys: 3_000, rate: 1_000, deleteRate: 100, warmUpMs: 1_000, quietMs: 500, faultMs: 5_000 },
  tiny: { keys: 200, rate: 200, deleteRate: 100, warmUpMs: 50, quietMs: 250, faultMs: 500 },
};
/** Redis Cluster's `cluster-node-timeout`. */
const TIMEOUTS_MS = { quick: QUICK_TIMEOUT_MS, default: 15_000 };
/** Redis Cluster may ping a node only after half the timeout, and then waits a whole one. */
const DETECTION_FACTOR = 1.5;
/** A write that takes this long has not resumed. */
const LATE_MS = 200;
const VALUE_BYTES = 500;

const sizeOf = ({ isTiny }: CompareContext) => (isTiny ? SIZES.tiny : SIZES.full);

interface Fault {
  readonly name: string;
  readonly label: string;
  readonly signal: 'SIGKILL' | 'SIGSTOP';
  readonly mark: string;
  /** The planned time of a full run. */
  readonly seconds: number;
  /** Redis Cluster also runs with its default timeout. */
  readonly hasDefaultTimeout?: true;
  /** Henge has the layout of `henge init`, so the machine takes a member of etcd along. */
  readonly hasEtcd?: true;
}

interface Round extends Seen {
  readonly failedDeletes: number;
  readonly staleRows: number;
  readonly resumeMs: number;
}

const FIGURES: readonly Figure<Round>[] = [
  count('failed', 'failed calls', (round) => round.failedReads + round.failedWrites + round.failedDeletes),
  { ...count<Round>('resume', 'time until writes resume', ({ resumeMs }) => resumeMs / 1_000), unit: 's' },
  count('staleRows', 'rows that stay stale', ({ staleRows }) => staleRows),
  count('failedReads', 'failed reads', ({ failedReads }) => failedReads),
  count('failedWrites', 'failed writes', ({ failedWrites }) => failedWrites),
  count('lostWrites', 'lost writes', ({ lostWrites }) => lostWrites),
  P99,
];

const NOTES = [
  'In a fault, Henge loses its coordinator, and Redis Cluster a master and the replica of another: a third of the ' +
    'leaders and of the replicas on both sides. The p99 includes the failed calls. A lost write was acknowledged ' +
    'and is gone afterwards. A stale row was to be deleted, and can be read afterwards.',
  "In a fault the peers' clients read from replicas at all times, and such a read may be stale. That is not counted " +
    'against them.',
];

export const killPart = partOf({
  name: 'kill',
  label: 'a node dies',
  signal: 'SIGKILL',
  mark: 'kill -9',
  seconds: 140,
});
export const silencePart = partOf({
  name: 'silence',
  label: 'a node falls silent',
  signal: 'SIGSTOP',
  mark: 'kill -STOP',
  seconds: 300,
  hasDefaultTimeout: true,
  hasEtcd: true,
});

function partOf(fault: Fault): Part {
  const { name, label } = fault;
  return {
    name,
    seconds: ({ isQuick }) => (isQuick ? 45 : fault.seconds),
    async run(context) {
      const repeats: string[] = [];
      const programs = programsOf(context);
      const [peer] = programs.filter(({ product }) => product !== 'henge');
      const setUps = [
        ...programs.map((program) => ({ program, nodeTimeoutMs: TIMEOUTS_MS.quick })),
        ...(peer && fault.hasDefaultTimeout ? [{ program: peer, nodeTimeoutMs: TIMEOUTS_MS.default }] : []),
      ];
      const entrants = setUps.flatMap((setUp) => entrantsOf(context, fault, { ...setUp, repeats }));
      const order = { workload: name, copies: SHAPE.copies, label, entrants, figures: FIGURES };
      const { results, cases, contenders } = await contest(context, {
        ...order,
        rounds: roundsOf(context),
        // The clients of a cluster share their rounds, so none saves time by leaving.
        groupOf: ({ contender }) => contender.id,
      });
      const { rate, deleteRate } = sizeOf(context);
      const conditions =
        `one machine of three, 2 copies. Counts are those of one client, at ${formatNumber(rate)} calls/s with ` +
        `${100 * LOAD.writeShare} % writes, and ${deleteRate} deletes/s of cached rows. Henge has its defaults. In ` +
        `a fault cluster-node-timeout is ${TIMEOUTS_MS.quick}, or its default of ${TIMEOUTS_MS.default} where named`;
      return {
        contenders,
        cases,
        timelines: timelinesOf(name, results),
        settings: { Faults: conditions, 'Clients in a fault': AVAILABLE_SETTINGS, ...DETECTION },
        notes: [...NOTES, ...repeats, WORST],
      };
    },
  };
}

interface SetUp {
  readonly program: Program;
  readonly nodeTimeoutMs: number;
  readonly repeats: string[];
}

function entrantsOf(context: CompareContext, fault: Fault, setUp: SetUp): Entrant<Round>[] {
  const { program, nodeTimeoutMs } = setUp;
  const isHenge = program.product === 'henge';
  const clients = AVAILABLE_CLIENTS.map((client) => (isHenge ? 'henge' : client));
  const detectionMs = context.isTiny ? 0 : DETECTION_FACTOR * nodeTimeoutMs;
  const rounds: Promise<Round[]>[] = [];
  return clients.slice(0, isHenge ? 1 : undefined).map((client, index) => {
    const contender = contenderOf({ program, shape: SHAPE }, client);
    const server = `${contender.server} with its default timeout`;
    const slow = {
      ...contender,
      id: `${contender.id}/default-timeout`,
      server,
      name: `${server} (${contender.client})`,
    };
    return {
      contender: nodeTimeoutMs === TIMEOUTS_MS.default ? slow : contender,
      async play(round) {
        rounds[round] ??= onFreshCluster(context, { ...setUp, hasEtcd: fault.hasEtcd === true }, (scope, cluster) =>
          watch(scope, cluster, clients, { ...fault, detectionMs }),
        );
        return (await rounds[round])[index] as Round;
      },
    };
  });
}

async function watch(
  context: CompareContext,
  cluster: Cluster,
  clients: readonly ('henge' | AvailableClient)[],
  fault: Fault & { readonly detectionMs: number },
): Promise<Round[]> {
  const { keys, rate, deleteRate, warmUpMs, quietMs, faultMs } = sizeOf(context);
  const watchMs = fault.detectionMs + faultMs;
  const invalidations = { ratePerSecond: deleteRate, rows: Math.ceil((deleteRate * (quietMs + watchMs)) / 1_000) };
  // A crowded core would stretch Henge's deadlines: its client does not count time in which it stands still.
  const log = { warmUpMs, isBatched: true };
  const options = { ...LOAD, keys, valueBytes: VALUE_BYTES, ratePerSecond: rate, timeline: log, invalidations };
  const loads = await Promise.all(
    clients.map((client, index) =>
      PacedProcess.start(
        context,
        cluster.seeds,
        { ...options, prefix: `${index}:` },
        client,
        { deadlineMs: DEADLINE_MS },
        'load',
      ),
    ),
  );
  const signal = await machineOf(cluster);
  await sleep(quietMs);
  const begun = loads.map((load) => ({ load, atMs: load.elapsedMs }));
  signal(fault.signal);
  await sleep(watchMs);
  // A silent machine never comes back, and the audit need not wait for it.
  if (fault.signal !== 'SIGKILL') signal('SIGKILL');
  return Promise.all(
    begun.map(async ({ load, atMs }) => {
      const { verdict, timeline, invalidated } = await load.stop({
        quiet: [atMs - quietMs, atMs],
        change: [atMs, atMs + faultMs],
        slowness: { span: [atMs, atMs + watchMs], lateMs: LATE_MS },
      });
      if (timeline?.writesResumeMs === undefined || !invalidated) throw new Error('the load kept no timeline');
      const harm = { lostWrites: verdict.lostWrites, failedDeletes: invalidated.failed, staleRows: invalidated.stale };
      return { marks: [{ atMs, label: fault.mark }], ...timeline, ...harm, resumeMs: timeline.writesResumeMs };
    }),
  );
}
