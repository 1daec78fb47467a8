/** The parts that measure rate, latency and CPU time: every workload on one node, and on three with two copies. */
import { packageVersion } from '../../../rig/versions.js';
import { CLIENTS, canRun, coresFor, type Shape } from '../contenders/index.js';
import { type CompareContext, type Part, type PartResult, shareOf, within } from '../part.js';
import { type Match, playMatch } from './match.js';
import { labelOf, resultOf } from './results.js';
import { scheduleOf } from './schedule.js';

/** Every preset fits, so that no product evicts. */
const MEMORY_BYTES = 256 * 1024 * 1024;

export const SPEED_PARTS: readonly Part[] = [
  speedPart('single', { nodes: 1, copies: 1, memoryBytes: MEMORY_BYTES }),
  speedPart('replicated', { nodes: 3, copies: 2, memoryBytes: MEMORY_BYTES }),
];

const METHOD = [
  'Every client of every peer takes part, in a process of its own and after the same warm-up. Slow ones leave after ' +
    'a few rounds, so noise may drop the better of two close clients. That can only favour Henge.',
  'The peers store objects as JSON, and Henge in its own encoding. Both count as CPU time of the client. CPU per ' +
    'call is that of the client and of all server processes, at the highest rate.',
  'Latency counts from the intended start of a call, and includes up to 1 ms of lateness of the timer on every side. ' +
    'A percentile covers the calls of all rounds.',
  "Henge's engine raises its own priority if it may, so no server has that right here. It still asks Linux for short " +
    'time slices, which needs no right and gives it no larger share of a core.',
  'Henge runs with its defaults: no near cache and no compression. It acknowledges a write when the replica has it, ' +
    'and the peers do so before, or with WAIT 1. On every side, reads go to the leader, and a read-through is a ' +
    "get and a set. node-redis's timeout for each command is off, which makes it faster.",
  "The memory limits cover the stores. They leave out Henge's Node.js processes and Redis's replication buffers.",
  'Only successful calls count, less any misses beyond those of the side that found most. A side with more than 1 % ' +
    'of such calls gets the worst latency of that round.',
];

function speedPart(name: 'single' | 'replicated', shape: Shape): Part {
  return {
    name,
    seconds: (context) => scheduleOf(context).seconds[name] * context.workloads.length,
    run: (context) => measure(context, shape),
  };
}

async function measure(context: CompareContext, shape: Shape): Promise<PartResult> {
  const matches: Match[] = [];
  for (const [index, workload] of context.workloads.entries()) {
    const progress = (label: string) => context.progress(`${labelOf({ workload, shape })}: ${label}`);
    const share = shareOf({ ...context, progress }, 1 / (context.workloads.length - index));
    matches.push(await within(share, (scope) => playMatch(scope, workload, shape)));
  }
  for (const { client } of matches.flatMap(({ closed }) => [...closed.keys()])) {
    const name = CLIENTS[client].package;
    if (name !== undefined) context.version(name === 'redis' ? 'node-redis' : name, packageVersion(name) ?? 'unknown');
  }
  const results = matches.map(resultOf);
  const absent = context.programs.filter((program) => !canRun(program, shape));
  return {
    contenders: results.flatMap(({ contenders }) => contenders),
    cases: results.flatMap(({ cases }) => cases),
    curves: results.flatMap(({ curves }) => curves),
    settings: Object.assign(settingsOf(context, shape), ...results.map(({ settings }) => settings)),
    notes: [
      ...results.flatMap(({ notes }) => notes),
      ...METHOD,
      ...absent.map(({ name }) => `${name} has no replication, so it runs with one copy only.`),
      idleOf(matches, shape),
    ],
  };
}

function settingsOf(context: CompareContext, { nodes }: Shape): Record<string, string> {
  const { closedMs, openMs } = scheduleOf(context);
  return {
    Rounds: `${closedMs} ms for rate and ${openMs} ms for latency, until the intervals are narrow or the time is up`,
    'Cores of the load': coresFor(nodes).load.join(', '),
  };
}

function idleOf(matches: readonly Match[], { nodes }: Shape): string {
  const highest = new Map<string, number>();
  for (const [{ program }, share] of matches.flatMap(({ idleShares }) => [...idleShares])) {
    highest.set(program.name, Math.max(share, highest.get(program.name) ?? 0));
  }
  const shares = [...highest].map(([name, share]) => `${name} ${(share * 100).toFixed(1)} %`);
  const group = nodes === 1 ? 'Single servers' : 'Clusters';
  return `${group} that waited for their turn took at most this much of a core from the others: ${shares.join(', ')}.`;
}
