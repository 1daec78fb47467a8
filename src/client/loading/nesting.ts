/**
 * Finds the loader from which getOrSet was called, and refuses waits that would form a cycle.
 *
 * The state belongs to the process, because a loader may call any client. Before Node 24 an AsyncLocalStorage slows
 * every promise of the process, so it is enabled only while a loader runs.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Version } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import type { Permits } from './permits.js';
import { type LoadCall, Ticket } from './ticket.js';
import { TransientMap } from './transient-map.js';

const context = new AsyncLocalStorage<Load>();
let loadersRunning = 0;
/** The loads that have not ended, by the id of their key. */
const open = new TransientMap<string, Load[]>();

/** One load in the chains of loads that wait for each other. */
export class Load extends Ticket {
  /** The token of the fill lease that this load holds. */
  token: Version | undefined;
  declare readonly permits: Permits;
  readonly key: Key;
  readonly id: string;

  constructor(permits: Permits, task: LoadCall, isBackground: boolean) {
    super(permits, task, isBackground);
    const { key, id } = task;
    this.key = key;
    this.id = id;
    const others = open.get(id);
    if (others === undefined) open.set(id, [this]);
    else others.push(this);
  }

  /** The load whose loader made the present call. Timers and sockets keep the context of loaders that have ended. */
  static get current(): Load | undefined {
    const load = loadersRunning === 0 ? undefined : context.getStore();
    return load?.isRunning ? load : undefined;
  }

  /** Calls the loader, which has its permit. Calls of getOrSet that it makes until `leave` are nested in this load. */
  enter<Given, T>(loader: (given: Given) => T, given: Given): T {
    loadersRunning++;
    return context.run(this, loader, given);
  }

  leave(): void {
    if (--loadersRunning === 0) context.disable();
  }

  end(): void {
    const loads = open.get(this.id) ?? [];
    if (loads.length === 1) open.delete(this.id);
    else loads.splice(loads.indexOf(this), 1);
  }

  /** Another load of this process that holds this key's lease. */
  holderOf(token: Version | undefined): Load | undefined {
    if (token === undefined) return undefined;
    return open.get(this.id)?.find((load) => load !== this && load.token === token);
  }

  /** @throws HengeError LOAD_CYCLE if a load of the key by the client of `permits` is this one, or waits for it */
  checkMayLoad(id: string, permits: Permits): void {
    for (const load of open.get(id) ?? []) if (load.permits === permits) this.checkMayWaitFor(load);
  }

  /** @throws HengeError LOAD_CYCLE if `other` is this load, or waits for it */
  checkMayWaitFor({ runner: other, key }: Load): void {
    if (other !== this && other.awaited.size === 0) return;
    // Breadth-first search through the waiters. Each one maps to the load that it waits for.
    const reached = new Map<Load, Load | undefined>([[this, undefined]]);
    for (const load of reached.keys()) {
      if (load === other) throw cycleError(key, load, reached);
      for (const waiter of load.waiters as ReadonlySet<Load>) if (!reached.has(waiter)) reached.set(waiter, load);
    }
  }
}

function cycleError(key: Key, first: Load, next: ReadonlyMap<Load, Load | undefined>): HengeError {
  let length = 0;
  for (let load: Load | undefined = first; load !== undefined; load = next.get(load)) length++;
  const message = `a loader waits for its own key (error.key), in a cycle of length ${length}`;
  return new HengeError('LOAD_CYCLE', message, { key });
}
