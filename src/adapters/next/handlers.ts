/** Makes the handlers, once for each process. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Durations, ResponseEntry, ServerContext } from './contract.js';
import { buildOf, connect } from './environment.js';
import { FunctionCache } from './functions.js';
import { Log } from './log.js';
import { ResponseCache } from './responses.js';
import { emptyShellOf } from './shells.js';
import { now } from './stamps.js';
import { lifetimeMsOf, Store } from './store.js';

export interface Handlers {
  readonly functions: FunctionCache;
  responsesFor(context: ServerContext, startedAt: number): ResponseCache;
  invalidate(tags: readonly string[], durations: Durations | undefined): Promise<void>;
}

/** Next may load this module several times. */
const HANDLERS = Symbol.for('henge.next.handlers');

/** Undefined: nothing is cached, during a build or without valid settings. */
export function handlersOfProcess(): Handlers | undefined {
  const global = globalThis as { [HANDLERS]?: Handlers | undefined };
  if (!(HANDLERS in global)) global[HANDLERS] = makeHandlers();
  return global[HANDLERS];
}

function makeHandlers(): Handlers | undefined {
  if (process.env.NEXT_PHASE === 'phase-production-build') return undefined;
  const log = new Log();
  const keyspace = connect(log);
  if (keyspace === undefined) return undefined;
  const store = new Store(keyspace, log, AsyncLocalStorage.snapshot());
  let build: string | undefined;
  return {
    functions: new FunctionCache(store),
    responsesFor: ({ serverDistDir, _requestHeaders = {} }, startedAt) =>
      new ResponseCache(store, _requestHeaders, startedAt, () => (build ??= buildOf(serverDistDir))),
    invalidate: (tags, durations) => store.invalidate(tags, durations ? lifetimeMsOf(durations.expire) : 0),
  };
}

/** Has an entry for each fallback shell of the build. */
const shells = new Map<string, ResponseEntry['value'] | undefined>();

/** A shell that only the build can supply. It is needed without a cache too. */
export function builtShellOf({ serverDistDir }: ServerContext, key: string): ResponseEntry | undefined {
  if (serverDistDir === undefined || process.env.NEXT_PHASE === 'phase-production-build') return undefined;
  if (!shells.has(serverDistDir + key)) shells.set(serverDistDir + key, emptyShellOf(serverDistDir, key));
  const value = shells.get(serverDistDir + key);
  return value ? { value, lastModified: now() } : undefined;
}
