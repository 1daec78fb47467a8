/** The Express app of express-process.ts, under visitors who each have a session. */
import { compiledScript } from '../../paths.js';
import type { Context } from '../../suite.js';
import { shareOf } from '../part.js';
import { BareVisitor } from './bare-visitor.js';
import type { Job } from './express-process.js';
import { bySize, type Order, type Runner, raceApps } from './rounds.js';
import type { App, Side } from './stage.js';
import { KEEP_ALIVE_MS, WebApp } from './web-app.js';

export const VISITORS = 50;
const MISS_SHARE = 0.1;
const SIZES = {
  full: { warmUpCalls: 15_000, roundMs: 300 },
  quick: { warmUpCalls: 4_000, roundMs: 150 },
  tiny: { warmUpCalls: 1, roundMs: 10 },
};
/** Shares of the time left. The trickle also warms up the apps for the bursts, and the near cache has two sides. */
const TIME_SHARES = { trickle: 0.5, bursts: 0.6 };

export const expressApp: App = {
  name: 'express',
  seconds: { full: { local: 70, deployed: 400 }, quick: { local: 25, deployed: 50 } },
  packages: ['express', 'express-session', 'express-rate-limit', 'connect-redis', 'rate-limit-redis'],
  settings: {
    'Express app':
      `${VISITORS} visitors on a route with a session, a rate limiter and five reads by getOrSet, of which two are ` +
      `tagged and ${100 * MISS_SHARE} % miss. They use node:http, so their requests trickle in; in bursts they use ` +
      'bare sockets',
  },
  notes: ["The Express app's visitors never pause, so Henge's store skips most renewals of their sessions."],
  async measure(context, stage) {
    const isTrickleOnly = stage.form === 'local' || (context.isQuick && !context.isTiny);
    const startAll = async (sides: readonly Side[]) => {
      const all: ExpressRunner[] = [];
      for (const side of sides) all.push(await startExpress(context, side, { path: '/product' }));
      return all;
    };
    const runners = await startAll(stage.sides);
    const nearRunners = await startAll(isTrickleOnly ? [] : stage.nearSides);
    stage.pinVisitors();
    const size = bySize(context, SIZES);
    const trickle: Order = {
      workload: stage.name,
      label: 'Express app',
      noun: 'request',
      inFlight: VISITORS,
      size,
      runners,
    };
    if (isTrickleOnly) return raceApps(context, stage, trickle);
    const bursts: Order = {
      ...trickle,
      workload: `${stage.name}/bursts`,
      label: 'Express app in bursts',
      runners: runners.map(({ contender, runBursts }) => ({ contender, run: runBursts })),
    };
    const near: Order = {
      ...trickle,
      workload: `${stage.name}/near`,
      label: 'Express app with a near cache',
      runners: nearRunners,
    };
    return [
      ...(await raceApps(shareOf(context, TIME_SHARES.trickle), stage, trickle)),
      ...(await raceApps(shareOf(context, TIME_SHARES.bursts), stage, bursts)),
      ...(await raceApps(context, stage, near)),
    ];
  },
};

interface ExpressRunner extends Runner {
  readonly runBursts: Runner['run'];
}

type Visit = { readonly path: string } & Pick<Job, 'renewal'>;

export async function startExpress(
  context: Context,
  { contender, backend }: Side,
  { path, renewal }: Visit,
): Promise<ExpressRunner> {
  const jobOf = (port: number): Job => ({ backend, port, renewal, keepAliveMs: KEEP_ALIVE_MS, missShare: MISS_SHARE });
  const app = await WebApp.start(context, {
    name: `the Express app on ${contender.name}`,
    wordsOf: (port) => [compiledScript('compare/apps/express-process'), JSON.stringify(jobOf(port))],
  });
  const logIn = async () => ({ cookie: (await app.get('/login'))['set-cookie']?.[0]?.split(';')[0] ?? '' });
  const headers = await Promise.all(Array.from({ length: VISITORS }, logIn));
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
