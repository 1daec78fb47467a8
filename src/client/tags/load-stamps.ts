/**
 * Stamps for loaders of calls without `tags`. Any of them may add tags, and by then it is too late to read the clock.
 * So the clock is read before the loader, in a way that creates no key and never fails the call.
 *
 *   read the clock, with LEASE ──▶ a version ─▶ the stamp
 *                               └▶ a token ───▶ if the loader adds tags: create the clock with it (Markers.since)
 *
 * An older reading is safe: at worst it costs a load. A client whose loaders add no tags therefore reuses a reading
 * that found no clock, and its misses take no further round trip.
 */

import { turns } from '../base/timers.js';
import type { Fleet } from '../routing/fleet.js';
import { type ClockReading, explained, type Markers } from './markers.js';

export type LoadStamp = ClockReading | { readonly error: unknown };

/** After so many loads, none of which added tags, a client expects that of the next one too. */
const PLAIN_LOADS_MIN = 16;
/** A reading is renewed in the background after this time. That also keeps its token valid. */
const RENEW_MS = 1_000;
/** Half of a token's life, so that a load that begins with it can still renew it. */
const REUSE_MS_MAX = 5_000;
/** An app may have a namespace for each of its users. */
const SCOPES_MAX = 1_000;
/** Loads share a request if their deadlines differ by no more. */
const DEADLINE_SLACK_MS = 20;

interface Scope {
  last?: { readonly stamp: LoadStamp; readonly at: number };
  /** Only loads of the tick in which it began share a read. It might miss an invalidation that later ones know of. */
  open?: { readonly stamp: Promise<LoadStamp>; readonly deadlineAt: number; isNew: boolean };
}

export class LoadStamps {
  readonly #scopes = new Map<string, Scope>();
  #plainLoads = 0;
  #hasAddedTags = false;

  constructor(
    private readonly fleet: Fleet,
    private readonly markers: Markers,
  ) {}

  /** The stamp for a loader that is about to begin. Never rejects. */
  take(scope: string, deadlineAt: number): LoadStamp | Promise<LoadStamp> {
    const { last, open } = this.#scopes.get(scope) ?? {};
    if (last !== undefined && this.#mayReuse(last.stamp) && this.fleet.now - last.at < REUSE_MS_MAX) {
      this.renew(scope, deadlineAt);
      return last.stamp;
    }
    const isShared = open?.isNew && Math.abs(open.deadlineAt - deadlineAt) <= DEADLINE_SLACK_MS;
    return isShared ? open.stamp : this.#read(scope, deadlineAt);
  }

  renew(scope: string, deadlineAt: number): void {
    const { last, open } = this.#scopes.get(scope) ?? {};
    if (open === undefined && (last === undefined || this.fleet.now - last.at >= RENEW_MS)) {
      void this.#read(scope, deadlineAt);
    }
  }

  /** A loader has ended. */
  count(hasAddedTags: boolean): void {
    if (hasAddedTags) this.#hasAddedTags = true;
    else this.#plainLoads++;
  }

  /** This client invalidates or clears, which voids tokens. */
  forget(): void {
    this.#scopes.clear();
  }

  /** An error is reused at once: loads without tags must not each wait for a node that they do not need. */
  #mayReuse(stamp: LoadStamp): boolean {
    if (this.#hasAddedTags) return false;
    return 'error' in stamp || ('token' in stamp && this.#plainLoads >= PLAIN_LOADS_MIN);
  }

  #read(name: string, deadlineAt: number): Promise<LoadStamp> {
    const scope = this.#scopes.get(name) ?? {};
    if (!this.#scopes.has(name) && this.#scopes.size >= SCOPES_MAX) this.#scopes.clear();
    this.#scopes.set(name, scope);
    const end = (found: LoadStamp): LoadStamp => {
      scope.last = { stamp: found, at: this.fleet.now };
      if (scope.open?.stamp === stamp) delete scope.open;
      return found;
    };
    const stamp = this.markers.read(name, deadlineAt).then(end, (error) => end({ error: explained(error) }));
    const open = { stamp, deadlineAt, isNew: true };
    scope.open = open;
    turns.nextTick(() => {
      open.isNew = false;
    });
    return stamp;
  }
}
