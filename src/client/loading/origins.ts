/**
 * The queues of loads that wait for a permit, one for each *origin*. The client cannot see which backend a loader asks.
 * So loads count as those of one origin if they have the same loader's code, namespace and first part of the key.
 */

import { LinkedMap } from '../base/linked-map.js';
import type { Task } from './options.js';
import type { Ticket } from './ticket.js';

/** Further origins share one queue. */
const ORIGINS_MAX = 256;
const FIRST_PART = /^[^:/]{1,32}[:/]/;
const PART_WITH_ID = /(?<![^:/])[^:/\d]*\d[^:/]*/g;

function originNameOf({ id, scope, load }: Task): string {
  const prefix = scope + (FIRST_PART.exec(id.slice(scope.length))?.[0] ?? '');
  return `${prefix.replace(PART_WITH_ID, '*')} ${Function.prototype.toString.call(load)}`;
}

export class Origin {
  /** Each load with its number in the order of arrival. */
  readonly queued = new LinkedMap<Ticket, number>();
  stalledCount = 0;

  /** Refreshes are an origin of their own, so that they hold up no miss. */
  constructor(
    readonly name: string,
    readonly isBackground: boolean,
  ) {}

  /** Origins without stalled loaders go first, and among equals the one whose load has waited longest. */
  goesBefore(other: Origin): boolean {
    if (this.stalledCount > 0 !== other.stalledCount > 0) return this.stalledCount === 0;
    return this.#firstNumber < other.#firstNumber;
  }

  get #firstNumber(): number {
    return this.queued.get(this.queued.oldestKey as Ticket) as number;
  }
}

/** The origins that have queued or stalled loads. */
export class Origins {
  readonly #known = new Map<string, Origin>();

  /** Call `tidy` afterwards, unless the origin gets a load. */
  of(task: Task, isBackground: boolean): Origin {
    const own = `${isBackground} ${originNameOf(task)}`;
    const name = this.#known.size < ORIGINS_MAX || this.#known.has(own) ? own : `${isBackground}`;
    const origin = this.#known.get(name) ?? new Origin(name, isBackground);
    this.#known.set(name, origin);
    return origin;
  }

  tidy(origin: Origin): void {
    if (origin.queued.size + origin.stalledCount === 0) this.#known.delete(origin.name);
  }

  /** The next load of those whose origins have room. */
  next(hasRoom: (origin: Origin) => boolean): Ticket | undefined {
    let best: Origin | undefined;
    for (const origin of this.#known.values())
      if (origin.queued.size > 0 && hasRoom(origin) && (best === undefined || origin.goesBefore(best))) best = origin;
    return best?.queued.oldestKey;
  }
}
