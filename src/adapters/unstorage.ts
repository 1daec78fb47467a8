/** `henge/unstorage`: a driver for unstorage, and through it for Nitro and Nuxt. It passes the cache's errors on. */

import { type ConnectOptions, HengeError } from '../index.js';
import { type ClientOrUrl, type ClientSource, optionsWithClient } from './base/connection.js';
import { connectionOf, LibraryItems, namespaceOf } from './base/library-items.js';
import { checkVersion } from './base/versions.js';

const SUPPORTED = { name: 'unstorage', from: '1.0.0', below: '2.0.0' };
/** Ends the key under which unstorage keeps an item's metadata. */
const META_SUFFIX = '$';

/** The options of the client that the driver makes, or a `client` to share. */
export interface HengeDriverOptions extends Omit<ConnectOptions, 'ttl'> {
  /** A client to share, or a URL. The driver closes only a client that it made. */
  readonly client?: ClientSource | undefined;
  /** Keeps this driver's keys apart from those of other drivers in the same cluster. */
  readonly base?: string | undefined;
  /** Default lifetime of items, in seconds. 0: they never expire. */
  readonly ttl?: number | undefined;
  /** Ignored. Nitro passes the driver's name along with its options. */
  readonly driver?: string | undefined;
}

/** The last argument of `setItem`. */
export interface ItemOptions {
  /** Lifetime of the item, in seconds. 0: it never expires. */
  readonly ttl?: number | undefined;
  readonly [other: string]: unknown;
}

/** The driver, as unstorage calls it. */
export interface HengeDriver {
  readonly name: string;
  readonly options: HengeDriverOptions;
  hasItem(key: string): Promise<boolean>;
  getItem(key: string): Promise<string | null>;
  getItems(items: { key: string }[]): Promise<{ key: string; value: string | null }[]>;
  getItemRaw(key: string): Promise<unknown>;
  setItem(key: string, value: string, options?: ItemOptions): Promise<void>;
  setItems(items: { key: string; value: string; options?: ItemOptions | undefined }[]): Promise<void>;
  setItemRaw(key: string, value: unknown, options?: ItemOptions): Promise<void>;
  removeItem(key: string): Promise<void>;
  getKeys(base?: string): Promise<string[]>;
  clear(base?: string): Promise<void>;
  /** Closes the client only if this driver made it. */
  dispose(): Promise<void>;
}

/** For `createStorage({ driver: hengeDriver({ url }) })`. */
export default function hengeDriver(given?: HengeDriverOptions | ClientOrUrl): HengeDriver {
  const options = optionsWithClient<HengeDriverOptions>(given);
  const { client, base, ttl, driver: _, ...connectOptions } = options;
  const connection = connectionOf('unstorage', client, connectOptions);
  checkVersion(connection.warnings, SUPPORTED);
  const libraryItems = new LibraryItems(connection, namespaceOf('unstorage', base && withoutColon(base)));
  const defaultMs = millisecondsOf(ttl);
  const lifetimeOf = (item: ItemOptions | undefined) => millisecondsOf(item?.ttl) ?? defaultMs;
  const get = async (key: string) =>
    (await (key.endsWith(META_SUFFIX) ? libraryItems.getUncounted<string>(key) : libraryItems.get<string>(key))) ??
    null;
  const set = async (key: string, value: unknown, item?: ItemOptions) => libraryItems.set(key, value, lifetimeOf(item));
  return {
    name: 'henge',
    options,
    hasItem: (key) => libraryItems.has(key),
    getItem: get,
    getItemRaw: get,
    async getItems(items) {
      const values = await libraryItems.getMany<string>(items.map(({ key }) => key));
      return items.map(({ key }, at) => ({ key, value: values[at] ?? null }));
    },
    setItem: set,
    setItemRaw: (key, value, item) => set(key, rawOf(value), item),
    setItems: async (items) =>
      libraryItems.setMany(items.map((item) => [item.key, item.value, lifetimeOf(item.options)])),
    async removeItem(key) {
      await libraryItems.delete(key);
    },
    getKeys: (prefix = '') => libraryItems.keys(prefix),
    clear: (prefix) => (prefix ? libraryItems.within(withoutColon(prefix)) : libraryItems).clear(),
    dispose: () => connection.close(),
  };
}

function withoutColon(base: string): string {
  return base.replace(/:$/, '');
}

/** Takes digits too, as from an environment variable. @throws HengeError INVALID_ARGUMENT */
function millisecondsOf(seconds: number | undefined): number | undefined {
  if (seconds === undefined || seconds === null) return undefined;
  if (Number.isNaN(Number(seconds))) throw new HengeError('INVALID_ARGUMENT', `ttl must be seconds, not ${seconds}`);
  return seconds * 1_000 || Number.POSITIVE_INFINITY;
}

/** Raw bytes stay bytes, as with other drivers, even if their class has a toJSON. */
function rawOf(value: unknown): unknown {
  return value instanceof Uint8Array ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength) : value;
}
