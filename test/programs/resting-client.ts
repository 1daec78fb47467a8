/**
 * A busy app that then rests: `node --expose-gc resting-client.js SEED`. It ends with a collection like those that V8
 * runs in an idle process.
 */
import { setImmediate as nextIteration, setTimeout as sleep } from 'node:timers/promises';
import type { Options } from 'express-rate-limit';
import { HengeRateLimitStore } from '../../src/adapters/rate-limit/index.js';
import { HengeSessionStore } from '../../src/adapters/session/index.js';
import { Henge } from '../../src/index.js';

const [VISITORS, VISITS] = [50, 100];
const TTL_MS = 3_600_000;

/** Nothing keeps its shape, so `idOf` must lose its optimized code. */
class Visit {
  constructor(readonly id: number) {}
}
const idOf = (visit: Visit): number => visit.id;

const cache = await Henge.connect({ seeds: [process.argv[2] ?? ''], deadlineMs: 60_000 });
const sessions = new HengeSessionStore(cache);
const limits = new HengeRateLimitStore(cache, { name: 'visits' });
limits.init({ windowMs: TTL_MS } as Options);
const load = () => nextIteration('value');
let misses = 0;

async function visit(visitor: number): Promise<void> {
  const id = `${idOf(new Visit(visitor))}`;
  await sessions.set(id, (await sessions.get(id)) ?? {});
  await limits.increment(id);
  await cache.getOrSet(`hit:${id}`, load, { ttl: TTL_MS, tags: ['all'] });
  await cache.getOrSet(`miss:${misses++}`, load, { ttl: TTL_MS });
  await Promise.all([cache.set(id, 'value'), cache.set(id, 'value'), cache.get(id)]);
}

await Promise.all(
  Array.from({ length: VISITORS }, async (_, visitor) => {
    for (let count = 0; count < VISITS; count++) await visit(visitor);
  }),
);
// The client lets go of its last calls within a few sweeps.
await sleep(200);
globalThis.gc?.({ type: 'major', flavor: 'last-resort' });
await cache.close();
