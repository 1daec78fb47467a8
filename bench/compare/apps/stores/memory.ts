/** The floor: each package's own store and a Map. They share nothing with other processes, and ignore tags. */
import { MemoryStore as MemoryLimits } from 'express-rate-limit';
import session from 'express-session';
import Keyv from 'keyv';
import type { ListLoader, Stores } from './contract.js';

/** Every miss adds a key. The Map starts again at this size, which is far above the keys that are read twice. */
const VALUES_MAX = 200_000;

export function inMemory(): Stores {
  const values = new Map<string, object>();
  /** Apart from the others, so that the misses of lists do not push their hits out. */
  const listed = new Map<string, object>();
  const set = (key: string, value: object): void => {
    if (values.size >= VALUES_MAX) values.clear();
    values.set(key, value);
  };
  return {
    get: async <T>(key: string) => values.get(key) as T | undefined,
    set: async (key, value) => set(key, value),
    async getOrSet<T extends object>(key: string, load: () => Promise<T>) {
      const found = values.get(key);
      if (found !== undefined) return found as T;
      const value = await load();
      set(key, value);
      return value;
    },
    async getOrSetMany<T extends object>(keys: string[], load: ListLoader<T>) {
      const found = keys.map((key) => (values.get(key) ?? listed.get(key)) as T | undefined);
      const loaded = await load(keys.filter((_, at) => found[at] === undefined));
      if (listed.size >= VALUES_MAX) listed.clear();
      for (const [key, value] of loaded) listed.set(key, value);
      return keys.map((key, at) => found[at] ?? loaded.get(key));
    },
    // The measured locks are free, and within one process that takes nothing.
    withLock: (_name, work) => work(),
    sessions: () => new session.MemoryStore(),
    limits: () => new MemoryLimits(),
    keyv: () => new Keyv(),
  };
}
