/**
 * A job that blocks its process in steps, and yields one iteration of the event loop between them. Prints what became
 * of the leases that it held meanwhile, as JSON.
 */
import { readFileSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { Henge } from '../../src/index.js';

const [job = '', yielding = '', seeds = '', authority] = process.argv.slice(2);
const tls = authority === undefined ? false : { ca: readFileSync(authority) };
const cache = await Henge.connect({ seeds, tls, connectDeadlineMs: 30_000 });

const YIELDS: Record<string, () => Promise<unknown>> = {
  immediate: () => new Promise((resolve) => setImmediate(resolve)),
  timeout: () => new Promise((resolve) => setTimeout(resolve, 0)),
  io: () => stat('.'),
};

/** The first step begins in the poll phase, as after a query, and no iteration follows the last one. */
async function compute(stepMs: number, steps: number): Promise<string> {
  await stat('.');
  for (let step = 0; step < steps; step++) {
    if (step > 0) await YIELDS[yielding]?.();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, stepMs);
  }
  return 'kept';
}

async function lockAndWatch(): Promise<object> {
  const events = cache.watch(`watched:${yielding}`)[Symbol.asyncIterator]();
  await events.next();
  const locked = (name: string, work: () => Promise<string>): Promise<string> =>
    cache.withLock(`${name}:${yielding}`, work, { ttl: 3_600 });
  const locks = await locked('outer', () => locked('inner', () => compute(1_200, 9))).catch(String);
  await cache.set(`watched:${yielding}`, 1, { deadlineMs: 20_000 });
  return { locks, event: (await events.next()).value.kind };
}

function load(): Promise<string> {
  const loader = (): Promise<string> => {
    console.error('loading');
    return compute(700, 12);
  };
  return cache.getOrSet(`loaded:${yielding}`, loader, { deadlineMs: 20_000 });
}

console.log(JSON.stringify(await (job === 'load' ? load() : lockAndWatch())));
await cache.close();
