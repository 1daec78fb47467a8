/**
 * One client's round of the suites `values` and `text`, in its own process: `node value-round.js JOB`, with the job and
 * the results in JSON. The cases run one after the other, so the client's code sees values of several shapes, as it
 * does in an app.
 */

import { Henge } from '../../src/index.js';
import { openDriver as openPeer } from '../compare/contenders/drivers.js';
import { runScript, whenMain } from './child.js';
import { type ClosedResult, runClosed } from './closed.js';
import { type Driver, type DriverName, openDriver } from './driver.js';
import { VALUES, type ValueName } from './values.js';

export interface ValueCase {
  readonly name: string;
  readonly value: ValueName;
  readonly keys: number;
  readonly inFlight: number;
  /** Henge reads by getOrSet. Other clients have only `get`. */
  readonly isGetOrSet?: boolean;
  /** Share of the calls that are sets; 0.1 by default. */
  readonly setShare?: number;
  /** Each value that was read is also encoded, as for an HTTP response. */
  readonly isSent?: boolean;
}

export interface ValueRound {
  readonly driver: DriverName;
  readonly seed: string;
  readonly cases: readonly ValueCase[];
  /** Undefined: the round only sets every key. */
  readonly timing?: { readonly warmUpMs: number; readonly durationMs: number };
}

interface Cache {
  get(key: string, reading: { readonly isGetOrSet?: boolean; readonly isText: boolean }): Promise<unknown>;
  set(key: string, value: unknown): Promise<unknown>;
  close(): Promise<void>;
}

/** Sets write this many keys again. Their values are made beforehand, so that making them is not measured. */
const WRITTEN_KEYS = 16;

/** Resolves to the result of each case. */
export const runValueRound = (round: ValueRound): Promise<ClosedResult[]> => runScript('load/value-round', round);

async function openHenge(seed: string): Promise<Cache> {
  const henge = await Henge.connect({ seeds: seed, deadlineMs: 10_000 });
  const miss = (): undefined => undefined;
  return {
    get: (key, { isGetOrSet }) => (isGetOrSet ? henge.getOrSet(key, miss) : henge.get(key)),
    set: (key, value) => henge.set(key, value),
    close: () => henge.close(),
  };
}

/** Objects are stored as JSON, and text as it is. */
function withJson(driver: Driver): Cache {
  const parse = (json: string | undefined): unknown => json && JSON.parse(json);
  return {
    get: (key, { isText }) => (isText ? driver.get(key) : driver.get(key).then(parse)),
    set: (key, value) => driver.set(key, typeof value === 'string' ? value : JSON.stringify(value)),
    close: () => driver.close(),
  };
}

/** A peer returns Buffers by an option of its connection. */
async function openBinary(driver: DriverName, seed: string): Promise<Cache> {
  if (driver === 'echo') throw new Error('the echo stores no values');
  const client = driver === 'valkey-glide' ? 'glide' : driver;
  const peer = await openPeer({ client, seeds: [seed], isCluster: false }, 'bytes');
  return { get: peer.get, set: (key, value) => peer.set(key, value, 0), close: peer.close };
}

const keysOf = ({ value, keys }: ValueCase): string[] => Array.from({ length: keys }, (_, i) => `${value}:${i}`);

async function fill(cache: Cache, test: ValueCase): Promise<void> {
  for (const [index, key] of keysOf(test).entries()) await cache.set(key, VALUES[test.value](index));
}

function measure(cache: Cache, test: ValueCase, timing: NonNullable<ValueRound['timing']>): Promise<ClosedResult> {
  const keys = keysOf(test);
  const values = Array.from({ length: WRITTEN_KEYS }, (_, index) => VALUES[test.value](index));
  const reading = { ...test, isText: typeof values[0] === 'string' };
  const get = (key: string) => cache.get(key, reading) as Promise<string | undefined>;
  let written = 0;
  const driver: Driver = {
    get: test.isSent ? (key) => get(key).then(send) : get,
    set: () => {
      written = (written + 1) % WRITTEN_KEYS;
      return cache.set(keys[written] as string, values[written]);
    },
    close: () => cache.close(),
  };
  return runClosed(driver, { ...timing, ...test, seed: 1 }, keys);
}

/** Holds the largest value. */
const response = Buffer.allocUnsafeSlow(2 ** 21);

/** What an HTTP server does with a body: it counts the bytes, and writes them. */
function send<Value>(value: Value): Value {
  const body = typeof value === 'string' ? value : JSON.stringify(value ?? null);
  response.write(body, 0, Buffer.byteLength(body));
  return value;
}

await whenMain(import.meta.url, async ({ driver, seed, cases, timing }: ValueRound) => {
  const cache = driver === 'henge' ? await openHenge(seed) : withJson(await openDriver(driver, [seed]));
  const results: ClosedResult[] = [];
  for (const test of cases) {
    const own = test.value === 'bytes' && driver !== 'henge' ? await openBinary(driver, seed) : cache;
    if (timing === undefined) await fill(own, test);
    else results.push(await measure(own, test, timing));
    if (own !== cache) await own.close();
  }
  await cache.close();
  console.log(JSON.stringify(results));
});
