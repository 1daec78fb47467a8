/**
 * Express: one route with a session and a rate limiter, on Henge, on Redis, and on the stores in the app's memory that
 * both packages bring. The app has one core; the stores' servers and autocannon share the other.
 *
 * By default Henge's store skips the renewal of a session that was just renewed, and connect-redis renews it at every
 * request. Two more sides compare like with like: Henge with every renewal, and Redis with none.
 *
 * Node.js, Express and its middleware take most of the app's time, so the stores in memory show the most that any store
 * can gain.
 */

import autocannon from 'autocannon';
import { formatNumber } from '../src/bench/report/index.js';
import { serveScript } from './load/child.js';
import type { StoreKind } from './load/express-app.js';
import { alternate, type Context, type Measurement, type Suite } from './suite.js';
import { CORES, installed, start } from './targets/targets.js';

/** Each connection is a user with a session of its own. */
const CONNECTIONS = 50;

const FIGURES: readonly (readonly [id: string, ours: StoreKind, theirs: StoreKind])[] = [
  ['express.route', 'henge', 'redis'],
  ['express.route.everyTouch', 'henge, every touch', 'redis'],
  ['express.route.noTouch', 'henge', 'redis, no touch'],
  ['express.route.memory', 'henge', 'memory'],
];

interface Side {
  readonly kind: StoreKind;
  readonly url: string;
  readonly cookies: readonly string[];
  readonly rates: number[];
}

export const expressSuite: Suite = {
  name: 'express',
  summary: 'an Express route with a session and a rate limiter by autocannon, against Redis and stores in memory',
  async run(context) {
    if ((await installed(context, ['henge', 'redis-server'])).length < 2) return [];
    const henge = await start(context, 'henge', { core: CORES.load });
    const redis = await start(context, 'redis-server', { core: CORES.load });
    const sides: Side[] = [];
    for (const kind of new Set(FIGURES.flatMap(([, ...kinds]) => kinds)))
      sides.push(await startApp(context, kind, kind.startsWith('henge') ? henge.port : redis.port));
    const [rounds, seconds] = context.isQuick ? [3, 2] : [7, 5];
    // The compiler needs some thousand requests.
    for (const side of sides) await shoot(side, seconds + 1);
    await alternate(sides, rounds, async (side, round) => {
      const rate = await shoot(side, seconds);
      side.rates.push(rate);
      context.note(`round ${round + 1} ${side.kind}: ${formatNumber(rate)} requests/s`);
    });
    const ratesOf = (wanted: StoreKind) => sides.find(({ kind }) => kind === wanted)?.rates ?? [];
    return FIGURES.map(
      ([id, ours, theirs]): Measurement => ({
        id,
        unit: 'requests/s',
        values: ratesOf(ours),
        against: { name: theirs, values: ratesOf(theirs) },
      }),
    );
  },
};

async function startApp(context: Context, kind: StoreKind, serverPort: number): Promise<Side> {
  const { host, port } = await serveScript(context, 'load/express-app', [kind, String(serverPort)]);
  const url = `http://${host}:${port}`;
  const logIn = async () => {
    const response = await fetch(`${url}/login`);
    // The last byte comes when the session is saved.
    await response.text();
    return response.headers.getSetCookie()[0]?.split(';')[0] ?? '';
  };
  return { kind, url, cookies: await Promise.all(Array.from({ length: CONNECTIONS }, logIn)), rates: [] };
}

/** Resolves to the requests per second. A request without its session gets 401, and fails the run. */
async function shoot({ kind, url, cookies }: Side, seconds: number): Promise<number> {
  let next = 0;
  const result = await autocannon({
    url: `${url}/me`,
    connections: CONNECTIONS,
    duration: seconds,
    setupClient: (client) => client.setHeaders({ cookie: cookies[next++] ?? '' }),
  });
  const failed = result.errors + result.non2xx;
  if (failed > 0) throw new Error(`${failed} requests to the app on ${kind} failed`);
  return result.requests.average;
}
