/**
 * Finds the loader from which getOrSet was called, and the waits that would form a cycle.
 *
 * A batch waits as a whole, although only some of its keys need the awaited one. So a cycle through a batch may not be
 * in the data, and the key is then loaded a second time. The data has a cycle for certain once the loaders below a
 * batch have asked for all of its keys: without one, some key would be needed by no other.
 *
 * The state belongs to the process, because a loader may call any client.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Version } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import type { Permits } from './permits.js';
import { type LoadCall, Ticket } from './ticket.js';
import { TransientMap } from './transient-map.js';

const context = new AsyncLocalStorage<Load>();
/** The loads that have not ended, by the id of their key. */
const open = new TransientMap<string, Load[]>();

/** One load in the chains of loads that wait for each other. */
export class Load extends Ticket {
  /** The token of the fill lease that this load holds. */
  token: Version | undefined;
  /** The load whose loader has begun this one. */
  parent: Load | undefined;
  /** The number of keys that its loader has got. */
  keyCount = 1;
  /** Set while its loader runs: stops waiting for that. */
  endIfAborted: (() => void) | undefined;
  /** A loader below its own has asked for its key. */
  #isNeededBelow = false;
  #neededBelowCount = 0;
  declare readonly permits: Permits;

  constructor(permits: Permits, task: LoadCall, isBackground: boolean) {
    super(permits, task, isBackground);
    const others = open.get(task.id);
    // A literal would be pretenured (base/young.ts).
    if (others === undefined) open.set(task.id, Array.of(this));
    else others.push(this);
  }

  /** The load whose loader made the present call. Timers and sockets keep the context of loaders that have ended. */
  static get current(): Load | undefined {
    const load = context.getStore();
    return load?.isRunning ? load : undefined;
  }

  /** Calls the loader, which has its permit. Calls of getOrSet that it makes while it runs are nested in this load. */
  enter(loader: () => void): void {
    context.run(this, loader);
  }

  end(): void {
    const loads = open.get(this.task.id) ?? [];
    if (loads.length === 1) open.delete(this.task.id);
    else loads.splice(loads.indexOf(this), 1);
  }

  /** Another load of this process that holds this key's lease. */
  holderOf(token: Version | undefined): Load | undefined {
    if (token === undefined) return undefined;
    return open.get(this.task.id)?.find((load) => load !== this && load.token === token);
  }

  /** Whether the loader of a batch waits for this load, directly or not. */
  get holdsUpBatch(): boolean {
    for (const load of this.#waitersOf()) if (load !== this && load.keyCount > 1) return true;
    return false;
  }

  /** The key's loads by the client of `permits` that this one must not wait for. @throws as `wouldDeadlock` does */
  loadsWaitingForThis(id: string, permits: Permits): Load[] | undefined {
    const loads = open.get(id)?.filter((load) => load.permits === permits && this.wouldDeadlock(load));
    return loads?.length ? loads : undefined;
  }

  /** Whether `other` is this load, or waits for it. @throws HengeError LOAD_CYCLE if that is due to the data */
  wouldDeadlock(other: Load): boolean {
    const { runner } = other;
    if (runner !== this && runner.awaited.size === 0) return false;
    const next = new Map<Load, Load | undefined>();
    for (const load of this.#waitersOf(next)) if (load === runner) break;
    if (!next.has(runner)) return false;
    const cycle: Load[] = [];
    for (let load: Load | undefined = runner; load !== undefined; load = next.get(load)) cycle.push(load);
    if (!other.#isNeededBelow && runner.isRunning && this.#isBelow(runner)) {
      other.#isNeededBelow = true;
      runner.#neededBelowCount++;
    }
    const isAllNeeded = runner.#neededBelowCount >= runner.keyCount;
    if (!isAllNeeded && cycle.some(({ keyCount }) => keyCount > 1)) return true;
    // A flight behind another may have got the lease for which that one waits.
    if (!cycle.some(({ isRunning }) => isRunning)) return true;
    const message = `a loader waits for its own key (error.key), in a cycle of length ${cycle.length}`;
    throw new HengeError('LOAD_CYCLE', message, { key: other.task.key });
  }

  #isBelow(runner: Load): boolean {
    for (let load: Load | undefined = this; load !== undefined; load = load.parent) if (load === runner) return true;
    return false;
  }

  /** This load and all that wait for it, breadth first. `next` maps each to the load that it waits for. */
  *#waitersOf(next = new Map<Load, Load | undefined>()): Iterable<Load> {
    next.set(this, undefined);
    for (const load of next.keys()) {
      yield load;
      for (const waiter of load.waiters as ReadonlySet<Load>) if (!next.has(waiter)) next.set(waiter, load);
    }
  }
}
