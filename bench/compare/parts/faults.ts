/**
 * What clients see when one machine of three is killed, or falls silent. A peer's three clients watch the same fault
 * side by side, each on keys of its own. Henge's cluster has as many clients, so that the load is the same.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { formatNumber } from '../../../src/bench/report/index.js';
import { AVAILABLE_CLIENTS, AVAILABLE_SETTINGS, type AvailableClient, DEADLINE_MS } from '../../load/available.js';
import { PacedProcess } from '../../load/paced-process.js';
import { LEASE_MS } from '../../load/phases.js';
import { type Cluster, machineOf } from '../../measure/membership.js';
import { contenderOf } from '../contenders/index.js';
import type { CompareContext, Part } from '../part.js';
import { contest, type Figure } from './contest.js';
import {
  DETECTION,
  LOAD,
  onFreshCluster,
  P99,
  programsOf,
  roundsOf,
  type Seen,
  SHAPE,
  timelinesOf,
  WORST,
} from './timelines.js';

/** For each client. `faultMs` is how long a fault is watched: longer than the failover of any server. */
const SIZES = {
  full: { keys: 3_000, rate: 1_000, warmUpMs: 1_000, quietMs: 500, faultMs: 7_000 },
  tiny: { keys: 200, rate: 200, warmUpMs: 50, quietMs: 250, faultMs: 500 },
};
const VALUE_BYTES = 500;

const sizeOf = ({ isTiny }: CompareContext) => (isTiny ? SIZES.tiny : SIZES.full);

interface Fault {
  readonly name: string;
  readonly label: string;
  readonly signal: 'SIGKILL' | 'SIGSTOP';
  readonly mark: string;
}

const count = (metric: 'failedReads' | 'failedWrites' | 'lostWrites', words: string): Figure<Seen> => ({
  metric,
  words,
  unit: '',
  better: 'lower',
  of: (round) => round[metric],
});
const FIGURES = [
  count('failedReads', 'failed reads'),
  count('failedWrites', 'failed writes'),
  count('lostWrites', 'lost writes'),
  P99,
];

const NOTES = [
  'In a fault, Henge loses its coordinator, and Redis Cluster a master and the replica of another: a third of the ' +
    'leaders and of the replicas on both sides. The p99 includes the failed calls. A lost write was acknowledged ' +
    'and is gone afterwards.',
  'Henge notices a killed process by its closed port, before the lease ends, which Redis Cluster does not. A silent ' +
    "node keeps its ports open, so Henge's writes wait for the lease too.",
  "In a fault the peers' clients read from replicas at all times, and such a read may be stale. That is not counted " +
    'against them.',
];

export const killPart = partOf({ name: 'kill', label: 'a node dies', signal: 'SIGKILL', mark: 'kill -9' });
export const silencePart = partOf({
  name: 'silence',
  label: 'a node falls silent',
  signal: 'SIGSTOP',
  mark: 'kill -STOP',
});

function partOf(fault: Fault): Part {
  const { name, label } = fault;
  return {
    name,
    seconds: ({ isQuick }) => (isQuick ? 45 : 180),
    async run(context) {
      const repeats: string[] = [];
      const entrants = programsOf(context).flatMap((program) => {
        const isHenge = program.product === 'henge';
        const clients = AVAILABLE_CLIENTS.map((client) => (isHenge ? 'henge' : client));
        const rounds: Promise<Seen[]>[] = [];
        return clients.slice(0, isHenge ? 1 : undefined).map((client, index) => ({
          contender: contenderOf({ program, shape: SHAPE }, client),
          play: async (round: number) => {
            rounds[round] ??= onFreshCluster(context, { program, repeats }, (scope, cluster) =>
              watch(scope, cluster, clients, fault),
            );
            return (await rounds[round])[index] as Seen;
          },
        }));
      });
      const order = { workload: name, copies: SHAPE.copies, label, entrants, figures: FIGURES };
      const { results, cases, contenders } = await contest(context, { ...order, rounds: roundsOf(context) });
      const { rate, faultMs } = sizeOf(context);
      const conditions =
        `one machine of three, 2 copies, failure detection after ` +
        `${LEASE_MS / 1_000} s. Counts are those of one client ` +
        `in the next ${faultMs / 1_000} s, at ${formatNumber(rate)} ` +
        `calls/s with ${100 * LOAD.writeShare} % writes and ` +
        `a deadline of ${DEADLINE_MS / 1_000} s. The peers' clients ` +
        `(ioredis, node-redis, GLIDE) read from replicas and retry`;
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

async function watch(
  context: CompareContext,
  cluster: Cluster,
  clients: readonly ('henge' | AvailableClient)[],
  fault: Fault,
): Promise<Seen[]> {
  const { keys, rate, warmUpMs, quietMs, faultMs } = sizeOf(context);
  // A crowded core would stretch Henge's deadlines: its client does not count time in which it stands still.
  const log = { warmUpMs, isBatched: true };
  const options = { ...LOAD, keys, valueBytes: VALUE_BYTES, ratePerSecond: rate, timeline: log };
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
  await sleep(faultMs);
  // A silent machine never comes back, and the audit need not wait for it.
  if (fault.signal !== 'SIGKILL') signal('SIGKILL');
  return Promise.all(
    begun.map(async ({ load, atMs }) => {
      const { verdict, timeline } = await load.stop({ quiet: [atMs - quietMs, atMs], change: [atMs, atMs + faultMs] });
      if (timeline === undefined) throw new Error('the load kept no timeline');
      return { marks: [{ atMs, label: fault.mark }], ...timeline, lostWrites: verdict.lostWrites };
    }),
  );
}
