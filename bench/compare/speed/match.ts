/**
 * A match: one workload on all products in one shape.
 *
 * Every client is warmed for the same time and runs a qualifying round. Each product then goes on with its fastest
 * client for the closed loop, and with its client of the lowest latency for the open loop: auto-pipelining helps the
 * one and may hurt the other. The products take turns in every round, so that a busy machine slows them all.
 */
import { median } from '../../../src/bench/report/index.js';
import type { Workload } from '../../../src/bench/workload/index.js';
import { alternate } from '../../suite.js';
import {
  type Conditions,
  canRun,
  clientsOf,
  inspect,
  type Program,
  type Servers,
  type Shape,
  startServers,
} from '../contenders/index.js';
import type { CompareContext } from '../part.js';
import type { Loop } from './load-process.js';
import { equalRate, type Schedule, scheduleOf } from './schedule.js';
import { type Round, Side } from './side.js';

export type Rounds = ReadonlyMap<Side, readonly Round[]>;

export interface Match {
  readonly workload: Workload;
  readonly shape: Shape;
  readonly keys: number;
  readonly inFlight: number;
  /** The rate of the open loop. */
  readonly rate: number;
  /** Every client's closed and open qualifying round. */
  readonly qualifying: Rounds;
  readonly closed: Rounds;
  readonly open: Rounds;
  /** One round for each step of the rising load. */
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

/** `context.progress` gets the share of this match. */
export async function playMatch(context: CompareContext, workload: Workload, shape: Shape): Promise<Match> {
  const schedule = scheduleOf(context);
  const keys = Math.min(workload.keys, schedule.keysMax);
  const inFlight = workload.inFlight ?? IN_FLIGHT;
  const { sides, dropouts } = await lineUp(context, shape, { source: workload.source, keys });
  const { qualifying, rate } = await qualify(context, sides, { inFlight, rate: workload.rate });
  const fastest = bestOfEach(qualifying, ([closed]) => closed?.perSecond ?? 0);
  const promptest = bestOfEach(qualifying, ([, open]) => (open?.failed === 0 ? 1 / open.latencyMs.p50 : 0));
  for (const side of sides) if (!fastest.includes(side) && !promptest.includes(side)) await side.close();

  const { rounds, closedMs, openMs } = schedule;
  // The clients that qualified first have been idle the longest, so a round that does not count comes first.
  for (const side of fastest) await side.run({ durationMs: closedMs, inFlight });
  const idleShares = watchIdle(fastest.map(({ servers }) => servers));
  const closed = await takeTurns(stage(context, 'closed loop', 0.4, 0.63), fastest, rounds, () => ({
    durationMs: closedMs,
    inFlight,
  }));
  const idle = idleShares(closed);
  const open = await takeTurns(stage(context, 'open loop', 0.63, 0.87), promptest, rounds, () =>
    openLoop(openMs, rate),
  );
  const rising = await rise(stage(context, 'rising load', 0.87, 1), closed, schedule);
  const conditions = new Map<Servers, Conditions>();
  for (const { servers } of fastest) conditions.set(servers, await inspect(servers));
  const played = { qualifying, closed, open, rising, conditions, idleShares: idle, dropouts };
  return { workload, shape, keys, inFlight, rate, ...played };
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
    const opened: Side[] = [];
    for (const client of clientsOf(program.product).slice(0, scheduleOf(context).clientsMax)) {
      const side = new Side(context, servers, client, load);
      opened.push(...(await attempt([side], side.open())));
    }
    return attempt(opened, opened[0]?.fill());
  };
  context.progress('starting and filling the servers', 0);
  const preparing = context.programs.filter((program) => canRun(program, shape)).map(prepare);
  // All starts must have ended before a failure begins the clean-up.
  await Promise.allSettled(preparing);
  return { sides: (await Promise.all(preparing)).flat(), dropouts: [...dropouts] };
}

async function qualify(
  context: CompareContext,
  sides: readonly Side[],
  { inFlight, rate: wanted }: { readonly inFlight: number; readonly rate: number | undefined },
) {
  const { warmupMs, qualifyingMs } = scheduleOf(context);
  const qualifying = new Map<Side, Round[]>();
  for (const [index, side] of sides.entries()) {
    context.progress(`qualifying ${side.contender.name}`, 0.15 + (0.2 * index) / sides.length);
    await side.run({ durationMs: warmupMs, inFlight });
    qualifying.set(side, [await side.run({ durationMs: qualifyingMs, inFlight })]);
  }
  // The better of two tries counts, so that one disturbance cannot cost a peer its best client.
  for (const [side, [first]] of qualifying) {
    const second = await side.run({ durationMs: qualifyingMs, inFlight });
    if (second.perSecond > (first?.perSecond ?? 0)) qualifying.set(side, [second]);
  }
  const speedOf = (rounds: readonly Round[] | undefined) => rounds?.[0]?.perSecond ?? 0;
  const rate =
    wanted ?? equalRate(Math.min(...bestOfEach(qualifying, speedOf).map((one) => speedOf(qualifying.get(one)))));
  for (const [side, rounds] of qualifying) rounds.push(await side.run(openLoop(qualifyingMs, rate)));
  return { qualifying, rate };
}

/** The side with the highest score of each product. */
function bestOfEach(results: Rounds, scoreOf: (rounds: readonly Round[]) => number): Side[] {
  const best = new Map<Servers, { side: Side; score: number }>();
  for (const [side, rounds] of results) {
    const score = scoreOf(rounds);
    if (score > (best.get(side.servers)?.score ?? -1)) best.set(side.servers, { side, score });
  }
  return [...best.values()].map(({ side }) => side);
}

type Progress = CompareContext['progress'];

function stage({ progress }: CompareContext, name: string, from: number, to: number): Progress {
  return (label, share = 0) => progress(`${name}, ${label}`, from + (to - from) * share);
}

async function takeTurns(
  progress: Progress,
  sides: readonly Side[],
  rounds: number,
  loopOf: (side: Side, round: number) => Loop,
): Promise<Rounds> {
  const results = new Map(sides.map((side): [Side, Round[]] => [side, []]));
  let turns = 0;
  await alternate(sides, rounds, async (side, round) => {
    progress(`round ${round + 1} of ${rounds}, ${side.contender.name}`, turns++ / (rounds * sides.length));
    results.get(side)?.push(await side.run(loopOf(side, round)));
  });
  return results;
}

function rise(progress: Progress, closed: Rounds, { steps, stepMs }: Schedule): Promise<Rounds> {
  return takeTurns(progress, [...closed.keys()], steps.length, (side, step) => {
    const highest = median((closed.get(side) ?? []).map(({ perSecond }) => perSecond));
    return openLoop(stepMs, Math.max(1, Math.round(highest * (steps[step] ?? 1))));
  });
}

const openLoop = (durationMs: number, rate: number): Loop => ({ durationMs, rate, inFlight: OPEN_IN_FLIGHT_MAX });

/** Servers cannot be paused between their turns, since their nodes would take each other for dead. */
function watchIdle(all: readonly Servers[]): (rounds: Rounds) => Map<Servers, number> {
  const beganMs = performance.now();
  const before = new Map(all.map((servers) => [servers, servers.cpuSeconds()]));
  return (results) => {
    const seconds = (performance.now() - beganMs) / 1000;
    return new Map(
      [...results].map(([{ servers }, rounds]) => {
        const sum = (figure: 'seconds' | 'serverCpuSeconds') => rounds.reduce((total, one) => total + one[figure], 0);
        const idleCpuSeconds = servers.cpuSeconds() - (before.get(servers) ?? 0) - sum('serverCpuSeconds');
        return [servers, Math.max(0, idleCpuSeconds / (seconds - sum('seconds')))];
      }),
    );
  };
}
