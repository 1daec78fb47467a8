/** The calls of the part `calls`. Each is written once, on the stores of any side. */
import type { Request } from 'express';
import type { Options as LimitOptions } from 'express-rate-limit';
import session from 'express-session';
import { type Product, productOf, tagsOf } from './product.js';
import { type Stores, TTL_MS } from './stores/index.js';

export interface Call {
  readonly label: string;
  /** After the first call for each id, every call loads its product or none does. */
  readonly isMiss?: true;
  /** A call has so many keys, and loads so many of them. */
  readonly list?: typeof LIST;
  /** A quick run has it too. */
  readonly isQuick?: true;
  /** Henge waits for a replica in this call, so a deployment also has Redis with `WAIT 1`. */
  readonly isWrite?: true;
  /** The clients keep values in the app's memory. Only a deployment has it. */
  readonly isNear?: true;
  readonly needsNodeRedis?: true;
  /** Makes the function that is measured, which resolves to the id that it was given. */
  open(stores: Stores, load: Load): Measured | Promise<Measured>;
}

/** The database. */
type Load = (id: number) => Promise<Product>;
export type Measured = (id: number) => Promise<number>;

/** Two sides may share their servers. Neither may fill the other's misses, or take its locks. */
const SIDE = `${process.pid}:`;

const LIST = { keys: 100, misses: 10 };
/** Number of disjoint lists. They outnumber the calls in flight, whose reads a client could otherwise merge. */
const LISTS = 100;

/** By the names in the ids of their cases. */
export const CALLS = {
  get: { label: 'get', open: plainGet('get') },
  set: {
    label: 'set',
    isWrite: true,
    open: (stores) => (id) => stores.set(`set:${id}`, productOf(id)).then(() => id),
  },
  hit: { label: 'getOrSet hit', isQuick: true, open: readThrough((id) => `hit:${id}`) },
  miss: { label: 'getOrSet miss', isMiss: true, isQuick: true, open: readThrough((_, call) => `miss:${SIDE}${call}`) },
  taggedHit: { label: 'tagged hit', isQuick: true, open: readThrough((id) => `taggedHit:${id}`, tagsOf) },
  taggedMiss: {
    label: 'tagged miss',
    isMiss: true,
    open: readThrough((_, call) => `taggedMiss:${SIDE}${call}`, tagsOf),
  },
  list: { label: 'list of 100 with 10 misses', list: LIST, open: readList },
  sessionRead: { label: 'session read', isQuick: true, open: visit('read') },
  sessionRenewal: { label: 'session renewal', open: visit('renewal') },
  sessionWrite: { label: 'session write', isWrite: true, open: visit('write') },
  limiter: {
    label: 'rate limiter',
    isWrite: true,
    async open(stores) {
      const limits = stores.limits();
      await limits.init?.({ windowMs: TTL_MS } as LimitOptions);
      return async (id) => ((await limits.increment(`visitor${id}`)).totalHits > 0 ? id : Number.NaN);
    },
  },
  keyv: {
    label: 'Keyv get',
    needsNodeRedis: true,
    open(stores, load) {
      const keyv = stores.keyv();
      return async (id) => {
        const found = await keyv.get<Product>(`keyv:${id}`);
        if (found !== undefined) return found.id;
        await keyv.set(`keyv:${id}`, await load(id), TTL_MS);
        return id;
      };
    },
  },
  lock: {
    label: 'free lock',
    isWrite: true,
    open: (stores) => (id) => stores.withLock(`lock:${SIDE}${id}`, async () => id),
  },
  // It comes last: a near cache hears every write, which would slow the other calls.
  near: { label: 'get with near cache', isNear: true, open: plainGet('near') },
} as const satisfies Record<string, Call>;

export type CallName = keyof typeof CALLS;

function plainGet(prefix: string): Call['open'] {
  return (stores, load) => async (id) => {
    const found = await stores.get<Product>(`${prefix}:${id}`);
    if (found !== undefined) return found.id;
    await stores.set(`${prefix}:${id}`, await load(id));
    return id;
  };
}

function readThrough(keyOf: (id: number, call: number) => string, tags?: typeof tagsOf): Call['open'] {
  return (stores, load) => {
    let calls = 0;
    return async (id) => (await stores.getOrSet(keyOf(id, calls++), () => load(id), tags?.(id))).id;
  };
}

async function readList(stores: Stores, load: Load): Promise<Measured> {
  const lists = Array.from({ length: LISTS }, (_, list) =>
    Array.from({ length: LIST.keys }, (_, at) => `list:${list}:${at}`),
  );
  // Twice, since the store in memory may start again during the first pass.
  for (const keys of [...lists, ...lists])
    await Promise.all(keys.map(async (key, at) => stores.set(key, await load(at))));
  let misses = 0;
  return async (id) => {
    const keys = [...(lists[id % LISTS] as string[])];
    for (let at = 0; at < LIST.keys; at += LIST.keys / LIST.misses) keys[at] = `listMiss:${SIDE}${misses++}`;
    const products = await stores.getOrSetMany(keys, async (missing) => {
      return new Map(await Promise.all(missing.map(async (key) => [key, await load(id)] as const)));
    });
    return products.includes(undefined) ? Number.NaN : (products[0] as Product).id;
  };
}

/** What express-session adds to a store. */
type GeneratingStore = session.Store & { generate(request: Request): void };
type Visitor = session.Session & session.SessionData & { product: Product };

/** The steps of express-session for one request: it reads the session, moves its expiry, and touches or saves it. */
function visit(kind: 'read' | 'renewal' | 'write'): Call['open'] {
  return (stores, load) => {
    const store = stores.sessions(kind === 'renewal' ? 'always' : undefined) as GeneratingStore;
    const genid = ({ sessionID }: Request) => sessionID;
    session({ store, genid, secret: 'bench', resave: false, saveUninitialized: false, cookie: { maxAge: TTL_MS } });
    return (id) =>
      new Promise((resolve, reject) => {
        const request = { sessionID: `${kind}${id}`, sessionStore: store } as unknown as Request;
        const finish = (method: 'set' | 'touch') => {
          const visitor = request.session as Visitor;
          visitor.touch();
          const done = (error?: unknown) => (error ? reject(error) : resolve(visitor.product.id));
          store[method]?.(request.sessionID, visitor, done);
        };
        store.get(request.sessionID, (error, found) => {
          if (error) return reject(error);
          if (found) {
            store.createSession(request, found);
            return finish(kind === 'write' ? 'set' : 'touch');
          }
          store.generate(request);
          load(id).then((product) => {
            Object.assign(request.session, { product });
            finish('set');
          }, reject);
        });
      });
  };
}
