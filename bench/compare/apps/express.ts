/** The Express app of express-process.ts, under visitors who each have a session. */
import { compiledScript } from '../../paths.js';
import type { Context } from '../../suite.js';
import type { Job } from './express-process.js';
import { bySize, type Runner, raceApps } from './rounds.js';
import type { App, Side } from './stage.js';
import { KEEP_ALIVE_MS, WebApp } from './web-app.js';

export const VISITORS = 50;
const MISS_SHARE = 0.1;
const SIZES = {
  full: { warmUpCalls: 5_000, roundMs: 300 },
  quick: { warmUpCalls: 4_000, roundMs: 150 },
  tiny: { warmUpCalls: 1, roundMs: 10 },
};

export const expressApp: App = {
  name: 'express',
  seconds: { full: { local: 50, deployed: 65 }, quick: { local: 25, deployed: 45 } },
  packages: ['express', 'express-session', 'express-rate-limit', 'connect-redis', 'rate-limit-redis'],
  settings: {
    'Express app':
      `${VISITORS} visitors on a route with a session, a rate limiter and five reads by getOrSet, of which two are ` +
      `tagged and ${100 * MISS_SHARE} % miss`,
  },
  notes: ["The Express app's visitors never pause, so Henge's store skips most renewals of their sessions."],
  async measure(context, stage) {
    const runners: Runner[] = [];
    for (const side of stage.sides) runners.push(await startExpress(context, side, { path: '/product' }));
    stage.pinVisitors();
    const order = { workload: stage.name, label: 'Express app', inFlight: VISITORS, runners };
    return raceApps(context, stage, { ...order, noun: 'request', size: bySize(context, SIZES) });
  },
};

type Visit = { readonly path: string } & Pick<Job, 'renewal'>;

export async function startExpress(
  context: Context,
  { contender, backend }: Side,
  { path, renewal }: Visit,
): Promise<Runner> {
  const jobOf = (port: number): Job => ({ backend, port, renewal, keepAliveMs: KEEP_ALIVE_MS, missShare: MISS_SHARE });
  const app = await WebApp.start(context, {
    name: `the Express app on ${contender.name}`,
    wordsOf: (port) => [compiledScript('compare/apps/express-process'), JSON.stringify(jobOf(port))],
  });
  const logIn = async () => ({ cookie: (await app.get('/login'))['set-cookie']?.[0]?.split(';')[0] ?? '' });
  const headers = await Promise.all(Array.from({ length: VISITORS }, logIn));
  return { contender, run: (loop) => app.run(loop, (visitor) => app.get(path, headers[visitor])) };
}
