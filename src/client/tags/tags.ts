/** The tags of one client: reads markers, takes stamps, and invalidates. */

import type { Version } from '../../protocol/index.js';
import { youngList } from '../base/young.js';
import type { Near } from '../near/near.js';
import { type Cluster, Level, ResultKind } from '../requests/cluster.js';
import { Clock } from './clock.js';
import { Invalidations, type Job } from './invalidations.js';
import { LoadStamps } from './load-stamps.js';
import { knownMarker, MarkerRead, type TagRead } from './marker-read.js';
import { ALWAYS, protectMarker, tagKey } from './markers.js';
import { EXEMPT, momentAt, outerScopesOf, scopesOf } from './nesting.js';
import { NEVER } from './options.js';
import { Refill } from './refill.js';
import { UnsentReads } from './unsent-reads.js';

/** How a call reads markers. */
export interface Asking {
  /** The level of the call's read. Markers are read at `quorum` if the value is, and otherwise from their leaders. */
  readonly level: number;
  /** Milliseconds on the clock of deadlines. */
  readonly deadlineAt: number;
  /** The near cache may serve the read. */
  readonly isNear?: boolean;
}

export class Tags {
  readonly clock: Clock;
  readonly invalidations: Invalidations;
  readonly loadStamps: LoadStamps;
  readonly #unsent = new UnsentReads<MarkerRead>();
  /** Reads of clocks for writes that have been called. */
  readonly #stamping = new Set<Promise<unknown>>();

  constructor(
    readonly cluster: Cluster,
    private readonly near: Near | undefined,
  ) {
    this.clock = new Clock(cluster);
    this.loadStamps = new LoadStamps(cluster.clock, this.clock);
    this.invalidations = new Invalidations(cluster, this.clock, near);
  }

  /** Begins to read the markers of the tags in the scope and around it, and adds the reads to `reads`. */
  ask(scope: string, tags: readonly string[], asking: Asking, reads = youngList<TagRead>()): TagRead[] {
    const outerScopes = outerScopesOf(scope);
    for (const tag of tags) {
      const isNear = asking.isNear === true && this.near?.watches(tagKey(scope, tag)) === true;
      this.#askIn(scope, tag, asking, isNear, reads);
      for (const outer of outerScopes) {
        if (!this.clock.refused.has(outer)) this.#askIn(outer, tag, asking, isNear, reads);
      }
    }
    return reads;
  }

  /** The moments for a write that is being called. `given`: the caller's own. */
  async momentsFor(scope: string, given: string | undefined, deadlineAt: number): Promise<string> {
    const now = this.clock.moments(scope, deadlineAt);
    if (given !== undefined) return now.then((moments) => usableMoments(scope, given, moments));
    this.#stamping.add(now);
    return now.finally(() => this.#stamping.delete(now));
  }

  /**
   * Begins to refill the markers of a value that is being stored: a later refill might end the value. The reads take
   * half of the time left at most, since the value is safe without them.
   */
  prepare(scope: string, tags: readonly string[], callEndsAt: number): TagRead[] {
    const asking = { level: Level.LEADER, deadlineAt: (this.cluster.clock.now + callEndsAt) / 2, isNear: false };
    return this.#judging(scope).flatMap((one) => tags.map((tag) => this.#read(one, tag, asking, false)));
  }

  /** Protects the markers of a protected value, once `reads` have stored them. Never rejects. */
  async protect(value: ProtectedValue, reads: readonly TagRead[], callEndsAt: number): Promise<void> {
    const { scope, tags, ttlMs } = value;
    const deadlineAt = (this.cluster.clock.now + callEndsAt) / 2;
    await allEnded(reads);
    await Promise.all(reads.map((read) => read.refill?.stored));
    const keys = this.#judging(scope).flatMap((one) => tags.map((tag) => tagKey(one, tag)));
    await Promise.allSettled(keys.map((key) => protectMarker(this.cluster, key, ttlMs, deadlineAt)));
  }

  /** Also ends the values of writes that were called before, and still wait for their moment. */
  invalidate(job: Job, deadlineAt: () => number): Promise<void> {
    const before = this.#stamping.size > 0 ? Promise.allSettled(this.#stamping) : undefined;
    return this.invalidations.run(job, before, deadlineAt).finally(() => this.loadStamps.forget());
  }

  /** The scopes whose markers this client judges the scope's values by. */
  #judging(scope: string): string[] {
    return scopesOf(scope).filter((one) => one === scope || !this.clock.refused.has(one));
  }

  #askIn(scope: string, tag: string, asking: Asking, isNear: boolean, reads: TagRead[]): void {
    const own = this.invalidations.verdictOf(scope, tag);
    if (own !== undefined) reads.push(knownMarker(scope, own));
    if (own?.dead !== ALWAYS) reads.push(this.#read(scope, tag, asking, isNear));
  }

  #read(scope: string, tag: string, { level: asked, deadlineAt }: Asking, isNear: boolean): MarkerRead {
    const level = asked === Level.QUORUM ? Level.QUORUM : Level.LEADER;
    return this.#unsent.find(scope, tag, level, deadlineAt) ?? this.#fetch(scope, tag, level, deadlineAt, isNear);
  }

  /** Kept apart from `#read`, so that a shared read allocates no context for these closures. */
  #fetch(scope: string, tag: string, level: number, deadlineAt: number, isNear: boolean): MarkerRead {
    const { cluster, near, clock } = this;
    const key = tagKey(scope, tag);
    const refill = (token: Version | undefined): Refill =>
      new Refill({ cluster, clock, scope, tag, deadlineAt }, token);
    const lease = level === Level.LEADER ? 'take' : undefined;
    if (isNear && near?.mayKeep(key)) {
      const text = near.marker(key, () => cluster.read(key, { as: ResultKind.KEPT, deadlineAt, bulk: 'crowd', lease }));
      return new MarkerRead(scope, text, refill, clock.refused);
    }
    const fetched = this.#unsent.add(scope, tag, level, deadlineAt, () => {
      // Outside this function, `refill` would keep the literal until the response (base/young.ts).
      const how = { as: ResultKind.VALUE, deadlineAt, bulk: 'crowd', level, lease, sharing: this.#unsent } as const;
      return new MarkerRead(scope, cluster.read(key, how), refill, clock.refused);
    });
    if (isNear) void fetched.responded.then(() => this.#watchOuter(fetched));
    return fetched;
  }

  /** A node refuses all watched prefixes of a client if one is not allowed, so a read must have succeeded first. */
  #watchOuter({ scope, error }: MarkerRead): void {
    if (error === undefined) this.near?.watchMarkers(tagKey(scope, ''), this.cluster);
  }
}

/** A moment that is ahead of its clock is from another cluster, and no invalidation here would reach it. */
function usableMoments(scope: string, given: string, now: string): string {
  const usable = scopesOf(scope).map((_, index) => {
    const [moment, clock] = [momentAt(given, index), momentAt(now, index)];
    if (index > 0 && (moment === EXEMPT || clock === EXEMPT)) return clock;
    return moment <= clock ? moment : NEVER;
  });
  return usable.join('');
}

interface ProtectedValue {
  readonly scope: string;
  readonly tags: readonly string[];
  readonly ttlMs: number;
}

export const allEnded = (reads: readonly TagRead[]): Promise<unknown> => Promise.all(reads.map((read) => read.ended()));
