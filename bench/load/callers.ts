/** The client that a paced load uses: Henge's, or a peer's behind the same interface. */

import { type ConnectOptions, Henge } from '../../src/index.js';
import { openDriver } from '../compare/contenders/drivers.js';
import { type AvailableClient, connectAvailable } from './available.js';

export type CallersName = 'henge' | 'redis-cluster' | AvailableClient;

export interface Callers {
  get(key: string, options?: { readonly deadlineMs?: number | undefined }): Promise<unknown>;
  set(key: string, value: string, options?: object): Promise<unknown>;
  delete(key: string): Promise<unknown>;
  increment(key: string, by: 1, options?: object): Promise<unknown>;
  on(event: 'degraded', listener: (count: number) => void): unknown;
  close(): Promise<void>;
}

/** Of the options, a peer's client heeds only `hedge`, which makes it eager (available.ts). */
export function connectCallers(
  name: CallersName,
  seeds: readonly string[],
  options: ConnectOptions = {},
): Promise<Callers> {
  if (name === 'henge') return Henge.connect({ ...options, seeds });
  return name === 'redis-cluster' ? connectRedis(seeds) : connectAvailable(name, seeds, Boolean(options.hedge));
}

/** ioredis with its defaults. It follows slots that moved, and knows neither acknowledgement levels nor deadlines. */
async function connectRedis(seeds: readonly string[]): Promise<Callers> {
  const driver = await openDriver({ client: 'ioredis', seeds, isCluster: true }, 'text');
  return {
    get: driver.get,
    set: (key, value) => driver.set(key, value, 0),
    delete: driver.delete,
    increment: (key) => driver.increment(key, 0),
    // In this Redis Cluster no replica serves reads for a master, so there are no events.
    on: () => undefined,
    close: driver.close,
  };
}
