/** What the measured apps need of a cache, and where they find it. */
import type { Store as LimitStore } from 'express-rate-limit';
import type { Store as SessionStore } from 'express-session';
import type Keyv from 'keyv';
import type { Master } from '../../contenders/replica-wait.js';

/** Plain JSON, for the app's process. */
export type Backend = { readonly kind: 'memory' } | Remote;

export interface Remote {
  readonly kind: 'henge' | 'redis';
  /** Each is HOST:PORT. Redis' master comes first. */
  readonly seeds: readonly string[];
  /** Path of the certificate authority, if the servers speak TLS. */
  readonly ca: string | undefined;
  /** Of Redis. The default is node-redis. */
  readonly client?: 'node-redis' | 'ioredis-auto';
  readonly isCluster?: boolean;
  /** Writes go to these masters of Redis, and are confirmed with `WAIT 1`. */
  readonly waitsAt?: readonly Master[];
  /** Henge's near cache, or the client-side cache of node-redis on a single Redis. */
  readonly isNear?: true;
}

export function placeOfSeed(seed: string): { host: string; port: number } {
  const [host = '', port] = seed.split(':');
  return { host, port: Number(port) };
}

/** Overrides when sessions are renewed. Henge's store can do it `always`, and connect-redis `never`. */
export type Renewal = 'always' | 'never';

export type ListLoader<T> = (missing: string[]) => Promise<Map<string, T>>;

export interface Stores {
  get<T>(key: string): Promise<T | undefined>;
  set(key: string, value: object): Promise<unknown>;
  getOrSet<T extends object>(key: string, load: () => Promise<T>, tags?: readonly string[]): Promise<T>;
  getOrSetMany<T extends object>(keys: string[], load: ListLoader<T>): Promise<(T | undefined)[]>;
  withLock<T>(name: string, work: () => Promise<T>): Promise<T>;
  sessions(renewal?: Renewal): SessionStore;
  limits(): LimitStore;
  keyv(): Keyv;
}

/** Of values and sessions. Nothing expires during a run. */
export const TTL_MS = 3_600_000;
