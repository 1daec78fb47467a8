/** The calls of call-table.ts, one after the other. Each side makes all of them from one process, as an app does. */
import { type Case, formatNumber } from '../../../src/bench/report/index.js';
import { forkScript, responseOf } from '../../load/child.js';
import { type CompareContext, shareOf } from '../part.js';
import { CALLS, type Call, type CallName } from './call-table.js';
import type { Order } from './calls-process.js';
import type { Loop, Run } from './loop.js';
import { bySize, type Runner, raceApps } from './rounds.js';
import { type App, isOnIoredis, type Side, type Stage } from './stage.js';

/** Fewer than the keys, so that no two calls want the same lock. */
const IN_FLIGHT = 64;
const SIZES = {
  full: { keys: 5_000, warmUpCalls: 30_000, roundMs: 120 },
  quick: { keys: 1_000, warmUpCalls: 20_000, roundMs: 80 },
  tiny: { keys: 100, warmUpCalls: 1, roundMs: 10 },
};

/** Offered calls a second. A list counts as ten. Even locks then leave the servers' core mostly idle. */
const RATE = 2_000;
/** Paced rounds have fewer calls, and need more time for a steady figure. */
const PACED_ROUND_FACTOR = 1.5;
/** One call of each kind that costs differently. */
const PACED: readonly CallName[] = ['hit', 'miss', 'taggedMiss', 'list', 'set', 'sessionWrite', 'lock'];

const COMMON = {
  packages: ['express-session', 'connect-redis', 'rate-limit-redis', 'keyv', '@keyv/redis'],
  notes: [
    'On Redis, getOrSet is a GET and a SET, tags add their versions to one MGET, and a lock is SET NX and a script. ' +
      'Henge does more in these calls: one loader for all processes, and locks with a queue and fencing tokens.',
    'A list is getOrSetMany on Henge. On Redis it is an MGET and pipelined SETs, and on a cluster pipelined GETs.',
    "In a session read, Henge's store skips a renewal that would add less than a hundredth of the lifetime. " +
      'connect-redis renews at every request or never, so it renews. In a session renewal both do.',
  ],
};
const VALUES = 'on values of about 380 bytes; a tagged value has two tags';

/** The cost of each call for a deployed app, at an equal rate. */
export const pacedCallsApp: App = {
  ...COMMON,
  name: 'app-calls',
  seconds: { deployed: { full: 360, quick: 50 } },
  settings: { 'Calls of an app': `at an equal rate, ${VALUES}` },
  measure: (context, stage) => measure(context, stage, { names: PACED, isPaced: true }),
};

/** Closed loops. Deployed, they mostly measure round trips. */
export const callsApp: App = {
  ...COMMON,
  name: 'calls',
  seconds: { local: { full: 110, quick: 28 }, deployed: { full: 290, quick: 60 } },
  settings: { Calls: `${IN_FLIGHT} in flight, ${VALUES}` },
  measure: (context, stage) => measure(context, stage, { names: Object.keys(CALLS) as CallName[], isPaced: false }),
};

async function measure(
  context: CompareContext,
  stage: Stage,
  { names, isPaced }: { readonly names: readonly CallName[]; readonly isPaced: boolean },
): Promise<Case[]> {
  const { keys, warmUpCalls, roundMs } = bySize(context, SIZES);
  const isShort = context.isQuick && !context.isTiny;
  const calls = names
    .map((name): [CallName, Call] => [name, CALLS[name]])
    .filter(([, call]) => (!isShort || call.isQuick) && sidesOf(stage, call).length > 0);
  const callers = new Map<Side, Caller>();
  const cases: Case[] = [];
  for (const [index, [call, entry]] of calls.entries()) {
    const share = shareOf(context, 1 / (calls.length - index));
    const runners: Caller[] = [];
    for (const side of sidesOf(stage, entry)) {
      const caller = callers.get(side) ?? (await start(context, side));
      callers.set(side, caller);
      await caller.ask({ call, keys });
      runners.push(caller);
    }
    const weight = entry.list?.misses ?? 1;
    const pace = { rate: RATE / weight, inFlight: keys - 1 };
    const size = {
      warmUpCalls: Math.ceil(warmUpCalls / weight),
      roundMs: roundMs * (isPaced ? PACED_ROUND_FACTOR : 1),
    };
    const order = { workload: `${stage.name}/${call}`, noun: 'call', inFlight: IN_FLIGHT, size, runners } as const;
    const label = isPaced ? `${entry.label} at ${formatNumber(pace.rate)} calls/s` : entry.label;
    cases.push(...(await raceApps(share, stage, { ...order, label, ...(isPaced && { pace }) })));
  }
  return cases;
}

interface Caller extends Runner {
  ask<T>(order: Order): Promise<T>;
}

function sidesOf({ sides, waitingSides, nearSides }: Stage, call: Call): readonly Side[] {
  if (call.isNear) return nearSides;
  if (call.isWrite) return [...sides, ...waitingSides];
  return call.needsNodeRedis ? sides.filter((side) => !isOnIoredis(side)) : sides;
}

async function start(context: CompareContext, { contender, backend }: Side): Promise<Caller> {
  const child = forkScript(context, 'compare/apps/calls-process', backend, 'load');
  await responseOf(child);
  const ask = <T>(order: Order): Promise<T> => {
    child.send(order);
    return responseOf<T>(child);
  };
  return { contender, ask, run: (loop: Loop) => ask<Run>(loop) };
}
