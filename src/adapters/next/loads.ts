/**
 * Finds out when the load after a miss ends. Next tells a handler only of loads that it stores, and a fetch that
 * responds with 404 or a page that throws is not stored. A fetch ends when Next unlocks its key, and any other load
 * with its request.
 *
 * The lock and the request are Next's internals. If they are not found, a lease ends by its age.
 */
import type { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import type { RequestHeaders } from './contract.js';

export interface Load {
  /** Stands for the request. */
  readonly request: object | undefined;
  /** Whether other requests of this process should wait for it. Next itself joins those for pages and `use cache`. */
  readonly isAwaited: boolean;
  /** Calls back when the load has ended. */
  onEnd(callback: () => void): void;
}

/** What Next knows of the request whose code runs. */
interface WorkStore {
  readonly incrementalCache?: { readonly locks?: Map<string, Promise<void>> };
  readonly afterContext?: { readonly isRequestClosed?: boolean; onClose?(callback: () => void): void };
}

/** The render or cached function whose code runs. */
interface WorkUnitStore {
  readonly type?: string;
  readonly consumerWillServerCache?: boolean;
}

/** The renders whose result Next stores. */
const PRERENDERS: ReadonlySet<unknown> = new Set(['prerender', 'prerender-client', 'prerender-legacy']);

export class Loads {
  /** For each request that is watched, the callbacks for its end. Null: it has ended. */
  readonly #ends = new WeakMap<object, (() => void)[] | null>();
  #work: AsyncLocalStorage<WorkStore> | undefined;
  #workUnit: AsyncLocalStorage<WorkUnitStore> | undefined;

  constructor() {
    // Next reads a page before it has a store for the request.
    subscribe('http.server.response.finish', (message) => {
      this.#end((message as { request: { headers: object } }).request.headers);
    });
  }

  /** The load that follows if the current read misses. Call it within the request. */
  current(headers?: RequestHeaders, fetchKey?: string): Load {
    this.#work ??= storageOf('work');
    const work = this.#work?.getStore();
    const request = work ?? headers;
    const lock = fetchKey === undefined ? undefined : work?.incrementalCache?.locks?.get(fetchKey);
    const onEnd = (callback: () => void): void => {
      if (lock !== undefined) void lock.then(callback);
      else if (request !== undefined) this.#watch(request, work, callback);
    };
    return { request, isAwaited: fetchKey !== undefined, onEnd };
  }

  /** Whether Next will load stale data again before it goes on, as it does for a result that it stores. */
  get needsFresh(): boolean {
    this.#workUnit ??= storageOf('work-unit');
    const unit = this.#workUnit?.getStore();
    return PRERENDERS.has(unit?.type) || unit?.consumerWillServerCache === true;
  }

  #watch(request: object, work: WorkStore | undefined, callback: () => void): void {
    const callbacks = this.#ends.get(request);
    if (callbacks === null || work?.afterContext?.isRequestClosed) callback();
    else if (callbacks !== undefined) callbacks.push(callback);
    else {
      this.#ends.set(request, [callback]);
      try {
        work?.afterContext?.onClose?.(() => this.#end(request));
      } catch {
        // Next refuses a listener once the response is closed.
        this.#end(request);
      }
    }
  }

  #end(request: object): void {
    const callbacks = this.#ends.get(request);
    this.#ends.set(request, null);
    for (const callback of callbacks ?? []) callback();
  }
}

function storageOf<T>(kind: string): AsyncLocalStorage<T> | undefined {
  const start = `@next/${kind}-async-storage@`;
  const name = Object.getOwnPropertySymbols(globalThis).find((one) => one.description?.startsWith(start));
  return name && Reflect.get(globalThis, name);
}
