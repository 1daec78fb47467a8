/** The published cases. They are chosen before a run, whatever their results. */

const paced = (workload: string): string[] => [`${workload}/p50`, `${workload}/cpuPerCall`];
const plain = (shape: string): string[] => ['rate', 'cpuPerCall', 'p50'].map((metric) => `sessions/${shape}/${metric}`);

const CALLS = ['hit', 'miss', 'taggedMiss', 'list', 'set', 'sessionWrite', 'lock'];

/** The ids of the cases in each table of docs/reference/performance.md, by the table's name there. */
export const TOPICS: Readonly<Record<string, readonly string[]>> = {
  faults: [
    ...['silence/failed', 'silence/resume', 'silence/staleRows', 'silence/lostWrites'],
    ...['kill/failed', 'kill/resume'],
  ],
  partition: ['partition/lostWrites', 'partition/failed'],
  changes: ['slow/p99', 'slow/recovery', 'join/duration', 'join/p99'],
  app: [...paced('app/paced'), 'app/full/rate', ...paced('app/near')],
  calls: CALLS.flatMap((call) => paced(`app-calls/${call}`)),
  single: [...plain('1x1'), 'sessions/memory', 'sessions/hits'],
  replicated: [...plain('3x2'), 'spread/get'],
  overload: ['goodput/reads/2x', 'goodput/writes/2x', 'goodput/lag/1x', 'goodput/lag/2x'],
};

/** The README's rows. The worst loss follows them. */
export const HEADLINES = [
  ...['partition/lostWrites', 'silence/failed', 'silence/resume', 'slow/p99'],
  ...['app/paced/p50', 'app/full/rate'],
];
