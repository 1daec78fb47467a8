/** The methods on a key: each as a call, and as what the model says of its result and of the next state. */
import type { GetOrSetOptions, HengeError, SetOptions, Version } from '../../../src/index.js';
import { bytesOf, digestOf, piecesOf } from '../large.js';
import { HOUR_MS, LARGE, type State, type Subject } from './kinds.js';

export type Method = readonly [
  call: (subject: Subject) => Promise<unknown>,
  model: (state: State) => readonly [result: unknown, next?: State],
];

const NO_VERSION = '0'.repeat(28) as Version;
const ttl = '3h';

const has = ({ value }: State): boolean => value !== undefined;
const isKept = (state: State): boolean => has(state) || state.stale !== undefined;
const hoursOf = (ms: number | undefined) => ms && Math.round(ms / HOUR_MS);
const created = (value: unknown, isOpaque = false): State => ({ value, hours: 3, isOpaque });
const touched = (state: State): State => (has(state) ? { ...state, hours: 5 } : state);

/** A result in a form that is short when printed. An error is its code. */
export const outcomeOf = (result: unknown): Promise<unknown> =>
  Promise.resolve(result).then(
    (value) => (Buffer.isBuffer(value) ? digestOf(value) : value),
    (error: HengeError) => error.code ?? Promise.reject(error),
  );

async function lastOf<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  let last: T | undefined;
  for await (const item of items) last = item;
  return last;
}

const versionOf = async ({ writer, key, lastVersion }: Subject): Promise<Version> =>
  (await writer.explain(key)).version ?? lastVersion ?? NO_VERSION;

/** The model of `increment` and `append`. */
const adding =
  (addition: number | string, mayCreate = true): Method[1] =>
  (state) => {
    const isText = typeof addition === 'string';
    if (!has(state)) return mayCreate ? [isText ? addition.length : addition, created(addition)] : [undefined];
    if (state.isOpaque || typeof state.value !== typeof addition) return [isText ? 'NOT_TEXT' : 'NOT_A_NUMBER'];
    const value = isText ? state.value + addition : (state.value as number) + addition;
    return [isText ? String(value).length : value, { ...state, value }];
  };

/** A way to store a value, with each of its conditions. */
function storing(name: string, next: State, store: (it: Subject, options: SetOptions) => Promise<unknown>) {
  return {
    [name]: [(it) => store(it, { ttl }), () => [undefined, next]],
    [`${name} ifAbsent`]: [
      (it) => store(it, { ttl, ifAbsent: true }).then(Boolean),
      (state) => (has(state) ? [false] : [true, next]),
    ],
    [`${name} ifVersion`]: [
      async (it) => Boolean(await store(it, { ttl, ifVersion: await versionOf(it) })),
      (state) => (isKept(state) ? [true, next] : [false]),
    ],
    [`${name} keepTtl`]: [
      (it) => store(it, { ttl, keepTtl: true }),
      ({ hours = 3 }) => [undefined, { ...next, hours }],
    ],
  } satisfies Record<string, Method>;
}

/** A way to load a value. Behind a stale value the loader fails, so that no refresh changes the key later. */
const loading = (call: (it: Subject, load: () => unknown, options: GetOrSetOptions) => Promise<unknown>): Method => [
  async (it) => {
    if (!(await it.cache.explain(it.key)).isStale) return call(it, () => 'loaded', { ttl });
    const refreshes: Promise<void>[] = [];
    const options = { ttl, staleIfError: '1h', waitUntil: (work: Promise<void>) => refreshes.push(work) };
    return call(it, () => Promise.reject(new Error('down')), options).finally(() => Promise.all(refreshes));
  },
  (state) => (isKept(state) ? [has(state) ? state.value : state.stale] : ['loaded', created('loaded')]),
];

function bytesIn({ value }: State): unknown {
  if (typeof value === 'string') return Buffer.from(value);
  return value === undefined || Buffer.isBuffer(value) ? value : 'NOT_TEXT';
}

export const METHODS: Readonly<Record<string, Method>> = {
  get: [({ cache, key }) => cache.get(key), ({ value }) => [value]],
  getMany: [async ({ cache, key }) => (await cache.getMany([key]))[0], ({ value }) => [value]],
  getEntry: [async ({ cache, key }) => hoursOf((await cache.getEntry(key))?.ttlMs), ({ hours }) => [hours]],
  'getEntry stale': [
    async ({ cache, key }) => (await cache.getEntry(key, { stale: true }))?.value,
    (state) => [has(state) ? state.value : state.stale],
  ],
  getStream: [({ cache, key }) => cache.getStream(key).then(bytesOf), (state) => [bytesIn(state)]],
  has: [({ cache, key }) => cache.has(key), (state) => [has(state)]],
  ttl: [({ cache, key }) => cache.ttl(key).then(hoursOf), ({ hours }) => [hours]],
  explain: [async ({ cache, key }) => (await cache.explain(key)).state === 'present', (state) => [has(state)]],
  scan: [async ({ cache, key }) => (await lastOf(cache.scan({ prefix: key }))) === key, (state) => [isKept(state)]],
  'scan values': [
    async ({ cache, key }) => (await lastOf(cache.scan({ prefix: key, values: true })))?.[1],
    ({ value }) => [value],
  ],
  getOrSet: loading(({ cache, key }, load, options) => cache.getOrSet(key, load, options)),
  getOrSetMany: loading(async ({ cache, key }, load, options) => {
    return (await cache.getOrSetMany([key], async () => new Map([[key, await load()]]), options))[0];
  }),
  ...storing('set', created('new'), ({ cache, key }, options) => cache.set(key, 'new', options)),
  ...storing('set with tags', created(1, true), ({ cache, key }, options) =>
    cache.set(key, 1, { ...options, tags: [key] }),
  ),
  ...storing('setStream', created(LARGE, true), ({ cache, key }, options) =>
    cache.setStream(key, piecesOf(LARGE), options),
  ),
  'setMany ifAbsent': [
    ({ cache, key }) => cache.setMany([[key, 2]], { ttl, ifAbsent: true }),
    (state) => [undefined, has(state) ? state : created(2)],
  ],
  touch: [({ cache, key }) => cache.touch(key, '5h'), (state) => [has(state), touched(state)]],
  touchMany: [({ cache, key }) => cache.touchMany([key], '5h'), (state) => [Number(has(state)), touched(state)]],
  take: [({ cache, key }) => cache.take(key), (state) => [state.value, has(state) ? {} : state]],
  delete: [({ cache, key }) => cache.delete(key), (state) => [has(state), {}]],
  deleteMany: [({ cache, key }) => cache.deleteMany([key]), (state) => [Number(has(state)), {}]],
  'delete ifVersion': [
    async (it) => it.cache.delete(it.key, { ifVersion: await versionOf(it) }),
    (state) => [isKept(state), {}],
  ],
  increment: [({ cache, key }) => cache.increment(key, 1, { ttl }), adding(1)],
  'increment if present': [({ cache, key }) => cache.increment(key, 1, { create: false }), adding(1, false)],
  incrementEntry: [async ({ cache, key }) => (await cache.incrementEntry(key, 2, { ttl })).value, adding(2)],
  decrement: [({ cache, key }) => cache.decrement(key, 3, { ttl }), adding(-3)],
  append: [({ cache, key }) => cache.append(key, 'more', { ttl }), adding('more')],
  'append if present': [({ cache, key }) => cache.append(key, '!', { create: false }), adding('!', false)],
};
