/**
 * A match: one workload on all products in one shape.
 *
 * Every client warms up with the same number of calls, and enters two races: a closed loop for rate and CPU time, and
 * an open loop for latency. They may have different winners, since auto-pipelining helps one and may hurt the other.
 */
import { median } from '../../../src/bench/report/index.js';
import type { Workload } from '../../../src/bench/workload/index.js';
import type { Loop } from '../../measure/load-process.js';
import { alternate } from '../../suite.js';
import {
  BATCHING_CLIENTS,
  type Conditions,
  canRun,
  clientsOf,
  inspect,
  mastersOf,
  type Program,
  type Servers,
  type Shape,
  startServers,
} from '../contenders/index.js';
import { type CompareContext, shareOf } from '../part.js';
import { type Measure, race } from '../race.js';
import { warmUp } from '../warm-up.js';
import { equalRate, scheduleOf } from './schedule.js';
import { type Round, Side } from './side.js';

export type Rounds = ReadonlyMap<Side, readonly Round[]>;

export interface Match {
  readonly workload: Workload;
  readonly shape: Shape;
  readonly keys: number;
  readonly inFlight: number;
  /** The rate of the open loop. */
  readonly rate: number;
  /** Every client has rounds in both loops, and a slow one has fewer. */
  readonly closed: Rounds;
  readonly open: Rounds;
  /** One round for each step of the rising load, with each product's fastest client. */
  readonly rising: Rounds;
  /** Read after the last round. */
  readonly conditions: ReadonlyMap<Servers, Conditions>;
  /** The share of a core that each product's servers took while it was not their turn. */
  readonly idleShares: ReadonlyMap<Servers, number>;
  /** Why clients or products dropped out. */
  readonly dropouts: readonly string[];
}

const IN_FLIGHT = 64;
/** Calls of an open loop beyond this wait in the generator, and their latency includes the wait. */
const OPEN_IN_FLIGHT_MAX = 4_096;

/** The closed loop's share of the time for both loops. */
const CLOSED_SHARE = 0.6;

/** These only steer a race. The report has the stricter figures of scores.ts. */
const CLOSED: readonly Measure<Round>[] = [
  { better: 'higher', of: ({ perSecond }) => perSecond },
  {
    better: 'lower',
    of: ({ cpuUsPerCall, serverCpuSeconds, calls }) => cpuUsPerCall + (serverCpuSeconds * 1e6) / Math.max(1, calls),
  },
];
const OPEN = (['p50', 'p99'] as const).map(
  (name): Measure<Round> => ({
    better: 'lower',
    of: ({ failed, seconds, latencyMs }) => (failed > 0 ? seconds * 1_000 : latencyMs[name]),
  }),
);

/** Sides with WAIT are slower, and would leave a race at once if they had to beat the others. */
const groupOf = ({ waitsAt }: Side): string => (waitsAt ? 'waiting' : 'plain');

export async function playMatch(context: CompareContext, workload: Workload, shape: Shape): Promise<Match> {
  const { keysMax, warmupCalls, warmupMs, rounds, closedMs, openMs, steps, stepMs } = scheduleOf(context);
  const keys = Math.min(workload.keys, keysMax);
  const inFlight = workload.inFlight ?? IN_FLIGHT;
  const { sides, dropouts } = await lineUp(context, shape, { source: workload.source, keys });
  const all = [...new Set(sides.map(({ servers }) => servers))];
  const player = (stage: string, loop: Loop) => (side: Side, round: number) => {
    context.progress(`${stage}, round ${round + 1}, ${side.contender.name}`);
    return side.run(loop);
  };
  const warm = player('warm-up', { durationMs: warmupMs, inFlight });
  for (const side of sides) await warmUp(warmupCalls, () => warm(side, 0));
  // The first clients have been idle the longest, so a round that does not count comes first.
  for (const side of sides) await side.run({ durationMs: closedMs, inFlight });

  const untilMs = context.untilMs - new Set(sides.map(serverOf)).size * steps.length * stepMs;
  const idleShares = watchIdle(all);
  const closed = await race({
    sides,
    groupOf,
    measures: CLOSED,
    rounds,
    untilMs: shareOf({ ...context, untilMs }, CLOSED_SHARE).untilMs,
    play: player('closed loop', { durationMs: closedMs, inFlight }),
  });
  const idle = idleShares(closed);
  const fastest = bestOfEach(closed, rateOf);
  const rate = workload.rate ?? equalRate(Math.min(...[...fastest.values()].map(rateOf)));
  const open = await race({
    sides,
    groupOf,
    measures: OPEN,
    rounds,
    untilMs,
    play: player('open loop', openLoop(openMs, rate)),
  });
  const rising = await rise(context, fastest);
  const conditions = new Map<Servers, Conditions>();
  for (const servers of all) conditions.set(servers, await inspect(servers));
  return { workload, shape, keys, inFlight, rate, closed, open, rising, conditions, idleShares: idle, dropouts };
}

/** Starts and fills the servers. A peer or client that cannot take the workload drops out; Henge must take it. */
async function lineUp(context: CompareContext, shape: Shape, load: { source: string; keys: number }) {
  const dropouts = new Set<string>();
  const attempt = (sides: readonly Side[], step: Promise<unknown> | undefined) =>
    Promise.resolve(step).then(
      () => sides,
      async (error: Error) => {
        if (sides[0]?.contender.isHenge) throw error;
        dropouts.add(error.message);
        for (const side of sides) await side.close();
        return [];
      },
    );
  const prepare = async (program: Program) => {
    const servers = await startServers(context, program, shape);
    const clients = clientsOf(program.product).slice(0, scheduleOf(context).clientsMax);
    const opened: Side[] = [];
    const open = async (side: Side) =>
      opened.push(...(await attempt([side], side.open({ kind: 'workload', ...load }))));
    for (const client of clients) await open(new Side(context, servers, client));
    for (const client of clients.filter((one) => shape.copies > 1 && BATCHING_CLIENTS.includes(one))) {
      await open(new Side(context, servers, client, await mastersOf(servers)));
    }
    return attempt(opened, opened[0]?.fill());
  };
  context.progress('starting and filling the servers');
  const preparing = context.programs.filter((program) => canRun(program, shape)).map(prepare);
  // All starts must have ended before a failure begins the clean-up.
  await Promise.allSettled(preparing);
  return { sides: (await Promise.all(preparing)).flat(), dropouts: [...dropouts] };
}

const serverOf = ({ contender, servers }: Side): string => `${servers.program.id} ${contender.server}`;

/** The side of each server that stayed in the race the longest; of several, the one with the highest score. */
export function bestOfEach(results: Rounds, scoreOf: (rounds: readonly Round[]) => number): Rounds {
  const ranked = [...results].sort(([, a], [, b]) => b.length - a.length || scoreOf(b) - scoreOf(a));
  const isBest = (side: Side) => ranked.find(([other]) => serverOf(other) === serverOf(side))?.[0] === side;
  return new Map([...results].filter(([side]) => isBest(side)));
}

const rateOf = (rounds: readonly Round[]): number => median(rounds.map(({ perSecond }) => perSecond));

async function rise(context: CompareContext, closed: Rounds): Promise<Rounds> {
  const { steps, stepMs } = scheduleOf(context);
  const results = new Map([...closed.keys()].map((side): [Side, Round[]] => [side, []]));
  await alternate([...closed], steps.length, async ([side, rounds], step) => {
    context.progress(`rising load, step ${step + 1} of ${steps.length}, ${side.contender.name}`);
    const rate = Math.max(1, Math.round(rateOf(rounds) * (steps[step] ?? 1)));
    results.get(side)?.push(await side.run(openLoop(stepMs, rate)));
  });
  return results;
}

const openLoop = (durationMs: number, rate: number): Loop => ({ durationMs, rate, inFlight: OPEN_IN_FLIGHT_MAX });

/** Servers cannot be paused between their turns, since their nodes would take each other for dead. */
function watchIdle(all: readonly Servers[]): (rounds: Rounds) => Map<Servers, number> {
  const beganMs = performance.now();
  const before = new Map(all.map((servers) => [servers, servers.cpuSeconds()]));
  return (results) => {
    const seconds = (performance.now() - beganMs) / 1000;
    return new Map(
      all.map((servers) => {
        const rounds = [...results].flatMap(([side, played]) => (side.servers === servers ? played : []));
        const sum = (figure: 'seconds' | 'serverCpuSeconds') => rounds.reduce((total, one) => total + one[figure], 0);
        const idleCpuSeconds = servers.cpuSeconds() - (before.get(servers) ?? 0) - sum('serverCpuSeconds');
        return [servers, Math.max(0, idleCpuSeconds / (seconds - sum('seconds')))];
      }),
    );
  };
}
