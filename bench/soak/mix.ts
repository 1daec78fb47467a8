/**
 * The calls of a soak, each checked against what was acknowledged before it began. A wrong result throws an error with
 * the code WRONG_VALUE, so it counts as a failed call. The state has a fixed size, however long the load runs.
 */

import { isDeepStrictEqual } from 'node:util';
import { type Judgement, Ledger, type State } from '../../src/bench/ledger/index.js';
import { inLanes, type Outcome } from '../../src/bench/load/index.js';
import type { Keyspace } from '../../src/index.js';

const VALUES = 10_000;
const COUNTERS = 1_000;
const PAGES = 2_000;
const TAGS = 200;
const MANY = 10;
/** Every tenth write of a key deletes it. */
const DELETE_EVERY = 10;
const TTL_MS = 5_000;
/** Expiry is not judged this close to its moment. */
const TTL_SLACK_MS = 1_000;
/** How many of the latest expiring keys are read. */
const EXPIRING = 1_500;
const IN_FLIGHT = 64;

export const MIX =
  '45 % get, 5 % getMany, 15 % set or delete (100 bytes to 32 KiB), 5 % increment, 10 % set and get of new keys with ' +
  'a TTL, 20 % getOrSet with tags or invalidateTags';

type Cache = Pick<Keyspace, 'get' | 'getMany' | 'set' | 'delete' | 'increment' | 'getOrSet' | 'invalidateTags'>;

export class Mix {
  failedWrites = 0;
  readonly #values = new Ledger();
  readonly #counters = new Ledger(() => true);
  readonly #tags = new Ledger();
  /** A key has one write at a time, so that its numbers only grow. */
  readonly #writing = new Set<number>();
  readonly #expiring: { readonly key: string; readonly sentAtMs: number; readonly storedAtMs: number }[] = [];
  #expiringKeys = 0;

  constructor(
    private readonly cache: Cache,
    private readonly random: () => number = Math.random,
  ) {}

  async fill(): Promise<void> {
    await inLanes(new Array(VALUES).keys(), IN_FLIGHT, (key) => this.#write(key));
    await inLanes(new Array(PAGES).keys(), IN_FLIGHT, (page) => this.#load(page));
  }

  next(): Promise<Outcome> {
    const percent = this.random() * 100;
    if (percent < 45) return this.#read(this.#pick(VALUES));
    if (percent < 50) return this.#readMany();
    if (percent < 65) return this.#write(this.#pick(VALUES)).catch(this.#writeFailed);
    if (percent < 70) return this.#count(this.#pick(COUNTERS)).catch(this.#writeFailed);
    if (percent < 75) return this.#writeExpiring().catch(this.#writeFailed);
    if (percent < 80) return this.#readExpiring();
    if (percent < 99.5) return this.#load(this.#pick(PAGES));
    return this.#invalidate(this.#pick(TAGS)).catch(this.#writeFailed);
  }

  /** Reads every value and counter, after the load has ended. Resolves to the errors: one for each wrong key. */
  async judge(): Promise<unknown[]> {
    const errors: unknown[] = [];
    const note = (error: unknown) => errors.push(error);
    await inLanes(new Array(VALUES).keys(), IN_FLIGHT, (key) => this.#read(key).catch(note));
    await inLanes(new Array(COUNTERS).keys(), IN_FLIGHT, (key) => this.#count(key).catch(note));
    return errors;
  }

  readonly #writeFailed = (error: unknown): never => {
    this.failedWrites++;
    throw error;
  };

  #pick(count: number): number {
    return Math.floor(this.random() * count);
  }

  async #write(key: number): Promise<Outcome> {
    if (this.#writing.has(key)) return this.#read(key);
    const isDelete = (this.#values.historyOf(key).lastNumber + 1) % DELETE_EVERY === 0;
    this.#writing.add(key);
    try {
      if (isDelete) await this.#values.write(key, 'delete', () => this.cache.delete(`value:${key}`));
      else await this.#values.write(key, 'set', (number) => this.cache.set(`value:${key}`, valueFor(key, number)));
    } finally {
      this.#writing.delete(key);
    }
    return 'written';
  }

  async #read(key: number): Promise<Outcome> {
    const judge = this.#values.beginRead(key);
    const found = await this.cache.get<Value>(`value:${key}`);
    checkValue(key, found, judge);
    return found === undefined ? 'miss' : 'hit';
  }

  async #readMany(): Promise<Outcome> {
    const keys = Array.from({ length: MANY }, () => this.#pick(VALUES));
    const reads = keys.map((key) => ({ key, judge: this.#values.beginRead(key) }));
    const found = await this.cache.getMany<Value>(keys.map((key) => `value:${key}`));
    for (const [index, { key, judge }] of reads.entries()) checkValue(key, found[index], judge);
    const hits = found.filter((value) => value !== undefined).length;
    return { hits, misses: MANY - hits };
  }

  async #count(key: number): Promise<Outcome> {
    const judge = this.#counters.beginRead(key);
    const count = await this.#counters.write(key, 'add', () => this.cache.increment(`counter:${key}`));
    // The counts before and after this increment must both be possible.
    for (const state of [count, count - 1]) expectRight(`counter:${key}`, count, judge(state));
    return 'written';
  }

  /** Each of these keys is new, so a node that keeps anything of expired keys grows. */
  async #writeExpiring(): Promise<Outcome> {
    const number = this.#expiringKeys++;
    const [key, sentAtMs] = [`expiring:${number}`, performance.now()];
    await this.cache.set(key, key, { ttl: TTL_MS });
    this.#expiring[number % EXPIRING] = { key, sentAtMs, storedAtMs: performance.now() };
    return 'written';
  }

  async #readExpiring(): Promise<Outcome> {
    const item = this.#expiring[this.#pick(this.#expiring.length)];
    if (item === undefined) return this.#writeExpiring();
    const hasExpired = performance.now() > item.storedAtMs + TTL_MS + TTL_SLACK_MS;
    const found = await this.cache.get(item.key);
    const isFresh = performance.now() < item.sentAtMs + TTL_MS - TTL_SLACK_MS;
    if (found !== undefined && hasExpired) throw wrong(`${item.key} outlived its TTL`);
    if (found !== item.key && (isFresh || found !== undefined))
      throw wrong(`${item.key} is ${found} before its expiry`);
    return found === undefined ? 'miss' : 'hit';
  }

  /** A page holds its tag's number at the time of its load. The tag is invalidated whenever that number grows. */
  async #load(page: number): Promise<Outcome> {
    const tag = page % TAGS;
    const judge = this.#tags.beginRead(tag);
    let outcome: Outcome = 'hit';
    const load = () => {
      outcome = 'miss';
      return valueFor(page, this.#tags.historyOf(tag).lastNumber);
    };
    const found = await this.cache.getOrSet(`page:${page}`, load, {
      ttl: '20s',
      tags: [`${tag}`],
      onCacheError: 'throw',
    });
    expectRight(`the load of page:${page}`, found.number, judge(found.number || undefined));
    return outcome;
  }

  async #invalidate(tag: number): Promise<Outcome> {
    // A page may be loaded with the number of an invalidation that is refused later, so none counts as refused.
    const history = this.#tags.historyOf(tag);
    const change = { kind: 'set', number: history.nextNumber() } as const;
    history.maybeApplied(change);
    await this.cache.invalidateTags(`${tag}`);
    history.acknowledged(change);
    return 'written';
  }
}

interface Value {
  readonly number: number;
  readonly text: string;
}

function valueFor(key: number, number: number): Value {
  const bytes = key % 100 === 0 ? 32_768 : key % 10 === 0 ? 2_048 : 100;
  return { number, text: ''.padEnd(bytes, `${key}.${number} `) };
}

function checkValue(key: number, found: Value | undefined, judge: (found: State) => Judgement): void {
  expectRight(`value:${key}`, found?.number, judge(found?.number));
  if (found !== undefined && !isDeepStrictEqual(found, valueFor(key, found.number))) {
    throw wrong(`value:${key} is damaged`);
  }
}

function expectRight(name: string, found: State, judgement: Judgement): void {
  if (judgement !== 'right') throw wrong(`${name} is ${judgement}: it has ${found ?? 'nothing'}`);
}

const wrong = (message: string): Error => Object.assign(new Error(message), { code: 'WRONG_VALUE' });
