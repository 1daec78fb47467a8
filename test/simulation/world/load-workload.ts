/**
 * Applications that load single keys and overlapping lists, for check/loads.ts. They use four kinds of key:
 *
 * - `row`: deleted, refreshed, touched, expired, absent, stale, and written in two shapes
 * - `once`: only ever loaded, in a window that moves on
 * - `unstored`: used for one load, whose result is not stored
 * - `disturbed`: used for one load, during which the old value is touched or expires
 */

import type { Random } from '../../../rig/random.js';
import type { GetOrSetOptions, Henge } from '../../../src/client/index.js';
import { type LoadHistory, NEWER, OLD, type Row } from '../check/loads.js';
import type { SimClient } from './client.js';
import { keyOf } from './keys.js';
import type { World } from './world.js';

const ROWS = Array.from({ length: 10 }, (_, at) => keyOf(`row${at}`));
const LIST_KEYS_MAX = 6;
const LOADING_MS_MAX = 60;
const PAUSE_MS = 30;
/** The window of `once` keys moves by one key in this time. */
const WINDOW_STEP_MS = 25;
const UNLIMITED = Number.POSITIVE_INFINITY;
const STRICT = { read: 'quorum', ack: 'quorum', onCacheError: 'throw' } as const;
const KEPT = { ttl: '1h', staleIfError: '1h' } as const;
const TIMINGS = [
  {},
  { ttl: 40 },
  { ttl: 50, staleWhileRevalidate: '1h' },
  { ttl: 50, staleIfError: '1h', jitter: 0.5 },
] as const;

const UNSTORED = {
  undefined: { value: undefined, ttl: '1h' },
  'ttl 0': { value: 'unstored', ttl: () => 0 },
  'too large': { value: 'x'.repeat(10_000), ttl: '1h' },
} as const;

/** Why a key is loaded although it has a value: the options that store that value, and those of the load. */
const CAUSES = {
  stale: [{ ...KEPT, ttl: 1 }, KEPT],
  refresh: [KEPT, { refresh: true }],
  validate: [KEPT, { validate: (value: unknown) => value !== OLD }],
} as const;

export const LOAD_STATES = {
  shared: 'a list got a value that another call loaded meanwhile',
  removed: 'an unstored result removed the old value',
  spared: 'an unstored result spared a newer write',
  undisturbed: 'a result was stored although the old value was touched or expired',
};

export class LoadWorkload {
  readonly history = [];
  readonly loads: LoadHistory = {
    results: [],
    failures: [],
    deletes: [],
    absences: [],
    unstored: [],
    disturbed: [],
    reports: [],
    loadCounts: new Map(),
  };
  open = 0;
  #unstoredKeys = 0;
  #isStopped = false;

  constructor(
    private readonly world: World,
    private readonly clients: readonly SimClient[],
    private readonly random: Random,
  ) {}

  /** Loaded values need no ballast. */
  load(): void {}

  start(): void {
    for (const client of this.clients) void this.#enter(client).then(() => this.#run(client));
  }

  stop(): void {
    this.#isStopped = true;
  }

  readAll(): void {
    for (const client of this.clients) this.#track(this.#enter(client).then(() => this.#loadRows(client, ROWS)));
  }

  get #nowMs(): number {
    return this.world.schedule.nowMs;
  }

  /** The code after it runs in the client's application. */
  #enter({ application }: SimClient): Promise<void> {
    return new Promise((resolve) => this.world.schedule.after(0, () => application.enter(() => resolve())));
  }

  #sleep(msMax: number): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, this.random.between(2, msMax)));
  }

  #track(deed: Promise<void>): void {
    this.open++;
    void deed.then(() => this.open--);
  }

  async #run(client: SimClient): Promise<void> {
    const rows = () => this.#loadRows(client, this.#someOf(ROWS));
    const others = [this.#delete, this.#touch, this.#loadOnce, this.#supersede, this.#disturb];
    const deeds = [rows, rows, rows, ...others.map((deed) => () => deed.call(this, client))];
    const report = (key: unknown) => this.loads.reports.push({ key: String(key), atMs: this.#nowMs });
    await client.call(async (henge) => henge.on('unstored', report));
    while (!this.#isStopped) {
      this.#track(this.random.pick(deeds)());
      await this.#sleep(2 * PAUSE_MS);
    }
  }

  /** In any order, and with repeats. */
  #someOf(keys: readonly string[]): string[] {
    return Array.from({ length: 1 + this.random.below(LIST_KEYS_MAX) }, () => this.random.pick(keys));
  }

  /** `getOrSet` for one key, and `getOrSetMany` for more. */
  async #getOrSet<T>(
    henge: Henge,
    keys: readonly string[],
    { query, ...options }: GetOrSetOptions & { query(key: string): Promise<T> },
  ): Promise<(T | undefined)[]> {
    const [first = ''] = keys;
    if (keys.length === 1) return [await henge.getOrSet(first, () => query(first), { ...options, ...STRICT })];
    const batchMax = this.random.pick([2, keys.length]);
    const load = async (missing: string[]): Promise<Map<string, T>> => {
      const asked = new Set(missing.filter((key) => keys.includes(key)));
      if (asked.size !== missing.length || asked.size === 0 || asked.size > batchMax)
        this.world.violation(`the loader of [${keys}] with batchMax ${batchMax} got [${missing}]`);
      const entries = await Promise.all(missing.map(async (key) => [key, await query(key)] as const));
      return new Map(entries.filter(([, value]) => value !== undefined));
    };
    return henge.getOrSetMany(keys, load, { ...options, ...STRICT, batchMax });
  }

  async #loadRows(client: SimClient, keys: readonly string[]): Promise<void> {
    const { random, loads } = this;
    const [shape, isRefresh, isStrict] = [this.clients.indexOf(client) % 2, random.chance(0.15), random.chance(0.3)];
    const query = async (key: string): Promise<Row | undefined> => {
      const [row, isAbsent] = [{ key, shape, loadedMs: this.#nowMs }, random.chance(0.15)];
      if (isAbsent) loads.absences.push(row);
      await this.#sleep(LOADING_MS_MAX);
      return isAbsent ? undefined : row;
    };
    const validate = isStrict ? (row: unknown) => (row as Row).shape === shape : undefined;
    const options = { ...random.pick(TIMINGS), query, refresh: isRefresh, validate };
    const wanted = { keys, isRefresh, shape: isStrict ? shape : undefined };
    await this.#record(client, wanted, (henge) => this.#getOrSet(henge, keys, options));
  }

  async #loadOnce(client: SimClient): Promise<void> {
    const [beganMs, { loadCounts }, own] = [this.#nowMs, this.loads, new Set<string>()];
    const first = Math.floor(beganMs / WINDOW_STEP_MS);
    const keys = this.#someOf(Array.from({ length: LIST_KEYS_MAX }, (_, at) => keyOf(`once${first + at}`)));
    const query = async (key: string): Promise<Row> => {
      own.add(key);
      loadCounts.set(key, (loadCounts.get(key) ?? 0) + 1);
      await this.#sleep(LOADING_MS_MAX);
      return { key, shape: 0, loadedMs: this.#nowMs };
    };
    const wanted = { keys, isRefresh: false, shape: undefined };
    const rows = await this.#record(client, wanted, (henge) => this.#getOrSet(henge, keys, { query }));
    const isShared = rows.some((row) => row !== undefined && row.loadedMs > beganMs && !own.has(row.key));
    this.world.sometimes(isShared && own.size > 0, LOAD_STATES.shared);
  }

  async #record(
    client: SimClient,
    { keys, ...wanted }: { keys: readonly string[]; isRefresh: boolean; shape: number | undefined },
    call: (henge: Henge) => Promise<(Row | undefined)[]>,
  ): Promise<(Row | undefined)[]> {
    const beganMs = this.#nowMs;
    const ended = await client.call(call, UNLIMITED);
    this.world.note(`${client.name} loads ${keys} since ${beganMs.toFixed(3)}: ${JSON.stringify([wanted, ended])}`);
    if (ended.outcome !== 'ok') {
      this.loads.failures.push({ key: keys.join(), beganMs, endedMs: this.#nowMs });
      return [];
    }
    for (const [at, key] of keys.entries())
      this.loads.results.push({ key, beganMs, endedMs: this.#nowMs, row: ended.result[at], ...wanted });
    return ended.result;
  }

  async #delete(client: SimClient): Promise<void> {
    const [key, beganMs] = [this.random.pick(ROWS), this.#nowMs];
    const { outcome } = await client.call((henge) => henge.delete(key, { ack: 'quorum' }));
    this.world.note(`${client.name} deletes ${key} since ${beganMs.toFixed(3)}: ${outcome}`);
    if (outcome === 'ok') this.loads.deletes.push({ key, beganMs, endedMs: this.#nowMs });
  }

  async #touch(client: SimClient): Promise<void> {
    await client.call((henge) => henge.touch(this.random.pick(ROWS), this.random.pick([20, '1h']), { ack: 'quorum' }));
  }

  async #disturb(client: SimClient): Promise<void> {
    const { random, world } = this;
    const keys = Array.from({ length: random.pick([1, 3]) }, () => keyOf(`disturbed${this.#unstoredKeys++}`));
    const [cause, [old, options]] = random.pick(Object.entries(CAUSES));
    const [ttl, beganMs, before] = [random.pick([1, '2h'] as const), this.#nowMs, world.view];
    await client.call(async (henge) => {
      const query = async (key: string): Promise<string> => {
        await henge.touch(key, ttl, { ack: 'quorum' });
        await this.#sleep(PAUSE_MS);
        return NEWER;
      };
      await this.#getOrSet(henge, keys, { ...old, query: async () => OLD });
      await this.#sleep(PAUSE_MS);
      const results = await this.#getOrSet(henge, keys, { ...options, ttl: '1h', query });
      for (const key of keys.filter((_, at) => results[at] === NEWER)) {
        const found = (await henge.getEntry(key, { read: 'quorum', stale: true }))?.value;
        const [way, hasNewEpoch] = [`${cause}, touched for ${ttl}`, before.next !== undefined || world.view !== before];
        this.loads.disturbed.push({ key, beganMs, endedMs: this.#nowMs, way, found, hasNewEpoch });
        world.sometimes(found === NEWER, LOAD_STATES.undisturbed);
      }
    }, UNLIMITED);
  }

  /** Stores old values, loads results that are not stored, and reads what is left. */
  async #supersede(client: SimClient): Promise<void> {
    const { random, world } = this;
    const keys = Array.from({ length: random.pick([1, 3]) }, () => keyOf(`unstored${this.#unstoredKeys++}`));
    const [result, { value, ttl }] = random.pick(Object.entries(UNSTORED));
    const [cause, [before, options]] = random.pick(Object.entries(CAUSES));
    const [way, beganMs, writes] = [`${cause}, ${result}`, this.#nowMs, new Map<string, string>()];
    const query = async (key: string): Promise<unknown> => {
      if (random.chance(0.4)) writes.set(key, await this.#overwrite(client, key));
      return value;
    };
    await client.call(async (henge) => {
      await this.#getOrSet(henge, keys, { ...before, query: async () => OLD });
      await this.#sleep(PAUSE_MS);
      await this.#getOrSet(henge, keys, { ...options, ttl, query });
      for (const key of keys.filter((one) => writes.get(one) !== 'unknown')) {
        const found = (await henge.getEntry(key, { read: 'quorum', stale: true }))?.value;
        const isOverwritten = writes.get(key) === 'ok';
        const call = { client: this.clients.indexOf(client), key, beganMs, endedMs: this.#nowMs };
        const wasCutOff = world.troubles.wasHinderedSince(client.name, beganMs);
        const wasPaused = client.application.wentOnAtMs > beganMs;
        this.loads.unstored.push({
          ...call,
          ...(wasCutOff && { wasCutOff }),
          ...(wasPaused && { wasPaused }),
          way,
          isOverwritten,
          found,
        });
        world.sometimes(found === undefined, LOAD_STATES.removed);
        world.sometimes(found === NEWER, LOAD_STATES.spared);
      }
    }, UNLIMITED);
  }

  /** Any client writes the key, while the loader of this one waits. Resolves to the write's outcome. */
  async #overwrite(loading: SimClient, key: string): Promise<string> {
    const writer = this.random.pick(this.clients);
    await this.#enter(writer);
    const { outcome } = await writer.call((henge) => henge.set(key, NEWER, { ack: 'quorum' }));
    await this.#enter(loading);
    return outcome;
  }
}
