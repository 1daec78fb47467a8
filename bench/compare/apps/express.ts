/** The Express app of express-process.ts, under visitors who each have a session. */
import type { Case } from '../../../src/bench/report/index.js';
import { compiledScript } from '../../paths.js';
import type { Context } from '../../suite.js';
import { type CompareContext, shareOf, within } from '../part.js';
import { BareVisitor } from './bare-visitor.js';
import type { Job } from './express-process.js';
import { bySize, type Order, type Runner, raceApps } from './rounds.js';
import type { App, Side, Stage } from './stage.js';
import { KEEP_ALIVE_MS, WebApp } from './web-app.js';

export const VISITORS = 50;
/** Enough to fill a deployed app's core. With fewer, the throughput is their number divided by the latency. */
const CROWD = 300;
/** About a tenth of what one core serves. */
const RATE = 500;
const MISS_SHARE = 0.1;
const SIZES = {
  full: { warmUpCalls: 15_000, roundMs: 300 },
  quick: { warmUpCalls: 4_000, roundMs: 150 },
  tiny: { warmUpCalls: 1, roundMs: 10 },
};
/** A crowd's round must outlast many of its requests, or its beginning and end would leave the core idle. */
const CROWD_ROUND_FACTOR = 2;

const ROUTE =
  'a route with a session, a rate limiter and five reads by getOrSet, of which two are tagged and ' +
  `${100 * MISS_SHARE} % miss`;
const COMMON = {
  packages: ['express', 'express-session', 'express-rate-limit', 'connect-redis', 'rate-limit-redis'],
  notes: ["The Express app's visitors never pause, so Henge's store skips most renewals of their sessions."],
};

/** A deployed app's latency and CPU time at an ordinary load, and its throughput on a full core. */
export const pacedExpressApp: App = {
  ...COMMON,
  name: 'app',
  seconds: { deployed: { full: 420, quick: 70 } },
  settings: { App: `${ROUTE}, at ${RATE} requests/s, and under ${CROWD} visitors who never pause` },
  async measure(context, stage) {
    const size = bySize(context, SIZES);
    const paced = { noun: 'request', inFlight: VISITORS, size, pace: { rate: RATE, inFlight: CROWD } } as const;
    const atRate = `at ${RATE} requests/s`;
    const plain = await withApps(context, { stage, sides: stage.sides, visitors: CROWD }, async (apps) => {
      const runners = apps.map(inBursts);
      const crowd = { warmUpCalls: size.warmUpCalls / 3, roundMs: size.roundMs * CROWD_ROUND_FACTOR };
      const full = { noun: 'request', inFlight: CROWD, size: crowd, runners, isCapacity: true } as const;
      return [
        ...(await raceApps(shareOf(context, 0.4), stage, {
          ...paced,
          workload: `${stage.name}/paced`,
          label: `Express app ${atRate}`,
          runners,
        })),
        ...(await raceApps(shareOf(context, 0.72), stage, {
          ...full,
          workload: `${stage.name}/full`,
          label: 'Express app on a full core',
        })),
      ];
    });
    const near = await withApps(context, { stage, sides: nearSidesOf(context, stage), visitors: CROWD }, (apps) =>
      raceApps(context, stage, {
        ...paced,
        workload: `${stage.name}/near`,
        label: `Express app with a near cache ${atRate}`,
        runners: apps.map(inBursts),
      }),
    );
    return [...plain, ...near];
  },
};

/** Closed loops of a few visitors. Deployed, they mostly measure round trips. */
export const expressApp: App = {
  ...COMMON,
  name: 'express',
  seconds: { local: { full: 70, quick: 25 }, deployed: { full: 400, quick: 50 } },
  settings: {
    'Express app':
      `${VISITORS} visitors on ${ROUTE}. They use node:http, so their requests trickle in; in bursts they use ` +
      'bare sockets',
  },
  async measure(context, stage) {
    const nearSides = nearSidesOf(context, stage);
    const orderOf = (path: string, label: string, runners: readonly Runner[]): Order => ({
      workload: stage.name + path,
      label,
      noun: 'request',
      inFlight: VISITORS,
      size: bySize(context, SIZES),
      runners,
    });
    const plain = await withApps(context, { stage, sides: stage.sides }, async (apps) => {
      const trickle = orderOf('', 'Express app', apps);
      if (nearSides.length === 0) return raceApps(context, stage, trickle);
      const bursts = orderOf('/bursts', 'Express app in bursts', apps.map(inBursts));
      return [
        ...(await raceApps(shareOf(context, 0.5), stage, trickle)),
        ...(await raceApps(shareOf(context, 0.6), stage, bursts)),
      ];
    });
    const near = await withApps(context, { stage, sides: nearSides }, (apps) =>
      raceApps(context, stage, orderOf('/near', 'Express app with a near cache', apps)),
    );
    return [...plain, ...near];
  },
};

const nearSidesOf = ({ isQuick, isTiny }: CompareContext, { nearSides }: Stage): readonly Side[] =>
  isQuick && !isTiny ? [] : nearSides;

const inBursts = ({ contender, runBursts }: ExpressRunner): Runner => ({ contender, run: runBursts });

/** The apps live only for `measure`: one with a near cache hears the writes of the others, on the core they share. */
async function withApps(
  context: CompareContext,
  { stage, sides, visitors }: { readonly stage: Stage; readonly sides: readonly Side[]; readonly visitors?: number },
  measure: (apps: readonly ExpressRunner[]) => Promise<Case[]>,
): Promise<Case[]> {
  if (sides.length === 0) return [];
  return within(context, async (scope) => {
    const apps: ExpressRunner[] = [];
    for (const side of sides) apps.push(await startExpress(scope, side, { path: '/product', visitors }));
    stage.pinVisitors(scope);
    return measure(apps);
  });
}

interface ExpressRunner extends Runner {
  readonly runBursts: Runner['run'];
}

type Visit = { readonly path: string; readonly visitors?: number | undefined } & Pick<Job, 'renewal'>;

export async function startExpress(
  context: Context,
  { contender, backend }: Side,
  { path, renewal, visitors = VISITORS }: Visit,
): Promise<ExpressRunner> {
  const jobOf = (port: number): Job => ({ backend, port, renewal, keepAliveMs: KEEP_ALIVE_MS, missShare: MISS_SHARE });
  const app = await WebApp.start(context, {
    name: `the Express app on ${contender.name}`,
    wordsOf: (port) => [compiledScript('compare/apps/express-process'), JSON.stringify(jobOf(port))],
  });
  const logIn = async () => ({ cookie: (await app.get('/login'))['set-cookie']?.[0]?.split(';')[0] ?? '' });
  const headers = await Promise.all(Array.from({ length: visitors }, logIn));
  const bare = headers.map(({ cookie }) => new BareVisitor(app.port, path, cookie));
  context.defer(() => {
    for (const visitor of bare) visitor.close();
  });
  return {
    contender,
    run: (loop) => app.run(loop, (visitor) => app.get(path, headers[visitor])),
    runBursts: (loop) => app.run(loop, (visitor) => (bare[visitor] as BareVisitor).visit()),
  };
}
