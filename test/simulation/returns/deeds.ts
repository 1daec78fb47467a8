/**
 * What the application does to a key, and what that makes of the key's value. Sessions go through the real store of
 * `henge/session`, and their value is the name of the user.
 */
import type { HengeSessionStore } from '../../../src/adapters/session/index.js';
import type { AckLevel, Henge, ReadLevel } from '../../../src/client/index.js';
import type { Value } from '../check/returns.js';

/** The first word of a key. All keys of the kind `cleared` are cleared together, and `tagged` ones share a tag. */
export type Kind = 'text' | 'counter' | 'session' | 'cleared' | 'tagged';

export interface Hands {
  readonly henge: Henge;
  readonly sessions: HengeSessionStore;
  redis(...words: string[]): Promise<unknown>;
}

export interface Subject {
  readonly kind: Kind;
  readonly key: string;
}

export interface Deed {
  readonly name: string;
  run(hands: Hands, key: string): Promise<unknown>;
  /** A blind write ignores `before`. */
  result(before: Value): Value;
}

export const TAG = 'pages';
const HOUR_MS = 3_600_000;
const ONE = { ack: 'one' } as const;
/** Increments of these never meet. */
const NUMBERS = { old: 100, lone: 200, new: 300, blind: 400 } as const;

type Session = { cookie: object; user?: string };

const idOf = (key: string): string => key.slice('session:'.length);
const cookieFor = (ms: number): object => ({ originalMaxAge: HOUR_MS, expires: new Date(Date.now() + ms), path: '/' });
/** Without a callback the store turns a failure into a process warning. */
const ignore = (): void => {};

/** A plain set, or a login. The session store chooses its own level. */
export function setting(kind: Kind, label: keyof typeof NUMBERS, ack: AckLevel): Deed {
  const value = kind === 'counter' ? NUMBERS[label] : label;
  const result = (): Value => value;
  if (kind !== 'session') {
    const options = { ack, ...(kind === 'tagged' && { tags: [TAG] }) };
    return { name: `set '${value}' at ${ack}`, run: ({ henge }, key) => henge.set(key, value, options), result };
  }
  const run: Deed['run'] = ({ sessions }, key) =>
    sessions.set(idOf(key), { cookie: cookieFor(HOUR_MS / 2), user: value }, ignore);
  return { name: `login of '${value}'`, run, result };
}

export const LOGOUT: Deed = {
  name: 'logout',
  run: ({ sessions }, key) => sessions.destroy(idOf(key), ignore),
  result: () => undefined,
};

/** A plain delete, or a logout. */
export function erasing(kind: Kind, ack: AckLevel): Deed {
  if (kind === 'session') return LOGOUT;
  return { name: `delete at ${ack}`, run: ({ henge }, key) => henge.delete(key, { ack }), result: () => undefined };
}

export async function read({ henge, sessions }: Hands, { kind, key }: Subject, level: ReadLevel): Promise<Value> {
  if (kind === 'session' && level === 'primary') return (await sessions.get<Session>(idOf(key), ignore))?.user;
  const value = await henge.get<string | number>(key, { read: level });
  if (kind === 'session') return (JSON.parse(String(value ?? null)) as Session | null)?.user;
  // Redis commands store bytes.
  return value === undefined ? undefined : kind === 'counter' ? Number(value) : String(value);
}

const same = (before: Value): Value => before;
const gone = (): Value => undefined;
const ifAbsent = (value: Value) => (before: Value) => before ?? value;
const ifPresent = (value: Value) => (before: Value) => (before === undefined ? undefined : value);
const appended = (before: Value): Value => `${before ?? ''}+`;
const incremented = (before: Value): Value => Number(before ?? 0) + 1;

class LoaderError extends Error {}

const OF_TEXT: readonly Deed[] = [
  { name: 'touch', run: ({ henge }, key) => henge.touch(key, HOUR_MS, ONE), result: same },
  {
    name: 'touchIf',
    run: async ({ henge }, key) => {
      const entry = await henge.getEntry(key);
      return entry && henge.touchIf(key, HOUR_MS, { version: entry.version, mustBeProtected: false }, ONE);
    },
    result: same,
  },
  {
    name: 'ifAbsent',
    run: ({ henge }, key) => henge.set(key, 'added', { ...ONE, ifAbsent: true }),
    result: ifAbsent('added'),
  },
  {
    name: 'ifVersion',
    run: async ({ henge }, key) => {
      const entry = await henge.getEntry(key);
      return entry && henge.set(key, 'swapped', { ...ONE, ifVersion: entry.version });
    },
    result: ifPresent('swapped'),
  },
  { name: 'keepTtl', run: ({ henge }, key) => henge.set(key, 'kept', { ...ONE, keepTtl: true }), result: () => 'kept' },
  { name: 'take', run: ({ henge }, key) => henge.take(key, ONE), result: gone },
  { name: 'append', run: ({ henge }, key) => henge.append(key, '+', ONE), result: appended },
  { name: 'a load', run: ({ henge }, key) => henge.getOrSet(key, () => 'loaded', ONE), result: ifAbsent('loaded') },
  {
    name: 'a failed load',
    run: ({ henge }, key) =>
      henge
        .getOrSet(key, () => Promise.reject(new LoaderError()), ONE)
        .catch((error) => (error instanceof LoaderError ? undefined : Promise.reject(error))),
    result: same,
  },
  { name: 'EXPIRE', run: ({ redis }, key) => redis('EXPIRE', key, '3600'), result: same },
  { name: 'SET NX', run: ({ redis }, key) => redis('SET', key, 'added', 'NX'), result: ifAbsent('added') },
  { name: 'SET XX', run: ({ redis }, key) => redis('SET', key, 'swapped', 'XX'), result: ifPresent('swapped') },
  { name: 'GETDEL', run: ({ redis }, key) => redis('GETDEL', key), result: gone },
  { name: 'APPEND', run: ({ redis }, key) => redis('APPEND', key, '+'), result: appended },
];

const OF_COUNTERS: readonly Deed[] = [
  { name: 'increment', run: ({ henge }, key) => henge.increment(key, 1, ONE), result: incremented },
  { name: 'INCR', run: ({ redis }, key) => redis('INCR', key), result: incremented },
];

/** A request of a visitor who has a session. */
function visit(name: string, result: Deed['result'], end: 'touch' | 'set', change: () => Partial<Session>): Deed {
  const run: Deed['run'] = async ({ sessions }, key) => {
    const session = await sessions.get<Session>(idOf(key), ignore);
    if (session !== null) await sessions[end](idOf(key), Object.assign(session, change()), ignore);
  };
  return { name, run, result };
}

export const SAVE = visit('a save', ifPresent('saved'), 'set', () => ({ user: 'saved' }));

/** A request of @fastify/session that loaded its session earlier. It stores the session unless it finds a logout. */
export const LATE_SAVE: Deed = {
  name: 'a late save',
  run: ({ sessions }, key) =>
    sessions.set(idOf(key), { cookie: cookieFor(HOUR_MS), user: 'saved', encryptedSessionId: '' }, ignore),
  result: () => 'saved',
};

const OF_SESSIONS: readonly Deed[] = [
  visit('a renewal', same, 'touch', () => ({ cookie: cookieFor(HOUR_MS) })),
  visit('a renewal with another cookie', same, 'touch', () => ({ cookie: { ...cookieFor(HOUR_MS), secure: true } })),
  SAVE,
  LATE_SAVE,
];

/** The writes at `one` that depend on what the leader has. */
export const DERIVED: Readonly<Record<Kind, readonly Deed[]>> = {
  text: OF_TEXT,
  cleared: OF_TEXT,
  counter: OF_COUNTERS,
  session: OF_SESSIONS,
  tagged: [],
};
