/**
 * Goodput when the nodes' processors are full. A quota keeps the capacity so low that one core can offer five times as
 * much. The capacity depends on the product and the computer, so Henge is measured against itself.
 */
import { limitCpu, obstacleToQuotas } from '../../../rig/cpu-quota.js';
import { descendants } from '../../../rig/process.js';
import { DEADLINE_MS } from '../../load/available.js';
import { forkScript, responseOf } from '../../load/child.js';
import { accessOf, contenderOf, type Program, startServers } from '../contenders/index.js';
import { type CompareContext, type Part, within } from '../part.js';
import { casesOf, type Figure } from '../parts/contest.js';
import { SHAPE } from '../parts/timelines.js';
import { APPS, fillKeys, type Job, type Kind, type Step } from './load.js';

const KINDS: readonly Kind[] = ['reads', 'writes'];
const MULTIPLES = [2, 5] as const;
const NODE_CORES = 0.05;
const VALUE_BYTES = 40_000;
/** With fewer keys, or a multiple of the clients, equal reads would wait together and share a request. */
const FULL = { rounds: 5, keys: 6_001, settleMs: 2_000, countMs: 6_000 };
const TINY = { rounds: 1, keys: 60, settleMs: 500, countMs: 1_500 };

const sizeOf = ({ isTiny, isQuick }: CompareContext) => (isTiny ? TINY : isQuick ? { ...FULL, rounds: 1 } : FULL);

/** The closed load, a step for each multiple, and the closed load again. */
type Round = Record<Kind, readonly Step[]>;

/** The capacity drifts as memory fills and code is compiled, so it is the mean of both closed loads. */
function shareIn(steps: readonly Step[], step: number): number {
  const rates = steps.map(({ timelyPerSecond }) => timelyPerSecond);
  return (2 * (rates[step] as number)) / Math.max(1, (rates[0] as number) + (rates.at(-1) as number));
}

const FIGURES = KINDS.flatMap((kind) =>
  MULTIPLES.map(
    (multiple, at): Figure<Round> => ({
      name: `${kind}/${multiple}x`,
      metric: 'goodput',
      words: `${kind} in time at ${multiple} × capacity`,
      unit: '%',
      better: 'higher',
      of: (round) => 100 * shareIn(round[kind], 1 + at),
    }),
  ),
);

export const processorPart: Part = {
  name: 'processor',
  seconds: (context) => 75 * sizeOf(context).rounds,
  async run(context) {
    const obstacle = obstacleToQuotas();
    if (obstacle !== undefined) return { notes: [`The part "processor" was not measured: ${obstacle}.`] };
    const { rounds, settleMs, countMs } = sizeOf(context);
    const label = 'full processors';
    const program = context.programs[0] as Program;
    const contender = contenderOf({ program, shape: SHAPE });
    const results: Round[] = [];
    while (results.length < rounds) {
      context.progress(`${label}: round ${results.length + 1}`, results.length / rounds);
      results.push(await within(context, (scope) => play(scope, program)));
    }
    const order = { workload: 'processor', copies: SHAPE.copies, label, figures: FIGURES };
    return {
      contenders: [contender],
      cases: casesOf(order, [[{ contender }, results]]),
      settings: {
        'Full processors':
          `three nodes with ${NODE_CORES} cores each and 2 copies, and ${APPS} clients with values of ` +
          `${VALUE_BYTES / 1_000} kB. The load rises every ${(settleMs + countMs) / 1_000} s, and the last ` +
          `${countMs / 1_000} s of each step count`,
      },
    };
  },
};

async function play(context: CompareContext, program: Program): Promise<Round> {
  const servers = await startServers(context, program, SHAPE);
  const size = { ...sizeOf(context), valueBytes: VALUE_BYTES };
  await fillKeys(accessOf(servers), size);
  for (const { pid } of servers.henge?.running ?? []) {
    const quota = limitCpu([pid, ...descendants(pid)], NODE_CORES);
    context.defer(() => quota[Symbol.dispose]());
  }
  const access = { ...accessOf(servers), options: { deadlineMs: DEADLINE_MS } };
  const offer = (kind: Kind): Promise<Step[]> => {
    const job: Job = { ...size, kind, access, masters: undefined, capacity: undefined, multiples: MULTIPLES };
    return within(context, (scope) => responseOf(forkScript(scope, 'compare/goodput/load', job, 'load')));
  };
  return { reads: await offer('reads'), writes: await offer('writes') };
}
