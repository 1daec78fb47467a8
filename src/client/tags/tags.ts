/** The tags of one client: judges values by their markers, takes stamps, and invalidates. */

import type { HengeError } from '../base/errors.js';
import { turns } from '../base/timers.js';
import { type Call, ReadFlag } from '../calls/call.js';
import type { Near } from '../near/near.js';
import type { Fleet } from '../routing/fleet.js';
import { Invalidations, type Job } from './invalidations.js';
import { LoadStamps } from './load-stamps.js';
import { MarkerStore } from './marker-store.js';
import { ALWAYS, type ClockReading, clockKey, explained, type Marker, Markers, markerOf, tagKey } from './markers.js';
import { NEVER } from './options.js';

export type Verdict = 'fresh' | 'stale' | 'dead';

/** How a call reads markers. */
export interface Asking {
  /** The level of the call's read. Markers are read at `quorum` if the value is, and otherwise from their leaders. */
  readonly level: number;
  /** Milliseconds on the fleet's clock. */
  readonly deadlineAt: number;
  /** The near cache may answer. */
  readonly isNear: boolean;
}

/** The read of a marker, with its refill. */
class Fetch {
  marker: Marker | undefined;
  /** Never rejects, since a call that misses does not wait for it. */
  readonly ended: Promise<unknown>;
  error: unknown;

  /** The marker is set in the first microtask after its answer, so a value that came with it need not wait. */
  constructor(
    text: Promise<unknown>,
    refill: () => Promise<Marker>,
    readonly asking: Asking,
    readonly call?: Call,
  ) {
    const fail = (error: unknown): void => {
      this.error = error;
    };
    this.ended = text.then((found) => {
      this.marker = markerOf(found);
      return this.marker ?? refill().then((marker) => (this.marker = marker), fail);
    }, fail);
  }
}

export type MarkerRead = Pick<Fetch, 'marker' | 'ended' | 'error'>;

const ENDED = Promise.resolve();

/** Calls share a marker's read if their deadlines differ by no more. */
const DEADLINE_SLACK_MS = 20;

export class Tags {
  readonly invalidations: Invalidations;
  readonly loadStamps: LoadStamps;
  readonly #store: MarkerStore;
  readonly #markers: Markers;
  /** Reads that began in this tick, by scope and tag. */
  #recent = new Map<string, Map<string, Fetch>>();
  /** Reads of clocks for writes that have been called. */
  readonly #stamping = new Set<Promise<unknown>>();

  constructor(
    private readonly fleet: Fleet,
    private readonly near: Near | undefined,
    unconfirmed: (tags: readonly string[], error: HengeError) => void,
  ) {
    this.#store = new MarkerStore(fleet, near);
    this.#markers = new Markers(this.#store);
    this.loadStamps = new LoadStamps(fleet, this.#markers);
    this.invalidations = new Invalidations(this.#store, this.#markers, unconfirmed);
  }

  /** Begins to read the markers of the tags, and adds the reads to `reads`. */
  ask(scope: string, tags: readonly string[], asking: Asking, reads: MarkerRead[] = []): MarkerRead[] {
    for (const tag of tags) {
      const own = this.invalidations.verdictOf(scope, tag);
      if (own !== undefined) reads.push({ marker: own, ended: ENDED, error: undefined });
      if (own?.dead !== ALWAYS) reads.push(this.#read(scope, tag, asking));
    }
    return reads;
  }

  /** Hot path: no promise if the markers have arrived. @throws HengeError if a marker cannot be read */
  judge(moment: string, reads: readonly MarkerRead[], hasWaited = false): Verdict | Promise<Verdict> {
    let verdict: Verdict = 'fresh';
    let open: MarkerRead | undefined;
    for (const read of reads) {
      if (read.marker === undefined) open = read;
      else if (read.marker.dead > moment) return 'dead';
      else if (read.marker.stale !== NEVER && read.marker.stale > moment) verdict = 'stale';
    }
    if (open === undefined) return verdict;
    if (hasWaited) throw open.error;
    return this.#judgeLater(moment, reads);
  }

  async #judgeLater(moment: string, reads: readonly MarkerRead[]): Promise<Verdict> {
    for (const read of reads) if (read.marker === undefined) await read.ended;
    return this.judge(moment, reads, true);
  }

  now(scope: string, deadlineAt: number): Promise<string> {
    return this.#markers.now(scope, deadlineAt);
  }

  since(scope: string, reading: ClockReading, deadlineAt: number): Promise<string> {
    return this.#markers.since(scope, reading, deadlineAt).catch((error) => Promise.reject(explained(error)));
  }

  /** The moment now, unless the scope has no clock. */
  async peek(scope: string, deadlineAt: number): Promise<string | undefined> {
    return (await this.#store.entry(clockKey(scope), ReadFlag.PRIMARY, deadlineAt))?.version;
  }

  /** The moment for a write that is being called. `given`: the caller's own. */
  async momentFor(scope: string, given: string | undefined, deadlineAt: number): Promise<string> {
    const now = this.now(scope, deadlineAt);
    // A moment that is ahead of the clock is from another cluster, and no invalidation here would reach it.
    if (given !== undefined) return given <= (await now) ? given : NEVER;
    this.#stamping.add(now);
    return now.finally(() => this.#stamping.delete(now));
  }

  /**
   * Refills the markers of a value that is being stored: a later refill might end the value. It takes half of the time
   * left at most, and never rejects, since the value is safe without it.
   */
  async prepare(scope: string, tags: readonly string[], callEndsAt: number, protectMs = 0): Promise<void> {
    const deadlineAt = (this.fleet.now + callEndsAt) / 2;
    const asking = { level: ReadFlag.PRIMARY, deadlineAt, isNear: false };
    await allEnded(tags.map((tag) => this.#read(scope, tag, asking)));
    if (protectMs > 0)
      await Promise.allSettled(tags.map((tag) => this.#markers.protect(scope, tag, protectMs, deadlineAt)));
  }

  /** Also ends the values of writes that were called before, and still wait for their moment. */
  invalidate(job: Job, deadlineAt: () => number): Promise<void> {
    const before = this.#stamping.size > 0 ? Promise.allSettled(this.#stamping) : undefined;
    return this.invalidations.run(job, before, deadlineAt).finally(() => this.loadStamps.forget());
  }

  /** Joins a read that has not left this process. An earlier one might miss an invalidation that has ended since. */
  #read(scope: string, tag: string, asking: Asking): MarkerRead {
    const known = this.#recent.get(scope)?.get(tag);
    return known?.call?.isUnsent && isAlike(known.asking, asking) ? known : this.#fetch(scope, tag, asking);
  }

  #fetch(scope: string, tag: string, asking: Asking): Fetch {
    const { near } = this;
    const { deadlineAt } = asking;
    const key = tagKey(scope, tag);
    const refill = (): Promise<Marker> => this.#markers.refill(scope, tag, deadlineAt);
    if (asking.isNear && near?.watches(key)) {
      return new Fetch(
        near.marker(key, () => this.#store.kept(key, deadlineAt)),
        refill,
        asking,
      );
    }
    const level = asking.level === ReadFlag.QUORUM ? ReadFlag.QUORUM : ReadFlag.PRIMARY;
    const [text, call] = this.fleet.withCall(() => this.#store.text(key, level, deadlineAt));
    const read = new Fetch(text, refill, asking, call);
    let recent = this.#recent.get(scope);
    if (recent === undefined) {
      if (this.#recent.size === 0) turns.nextTick(this.#forgetRecent);
      recent = new Map();
      this.#recent.set(scope, recent);
    }
    recent.set(tag, read);
    return read;
  }

  readonly #forgetRecent = (): void => {
    this.#recent = new Map();
  };
}

const allEnded = (reads: readonly MarkerRead[]): Promise<unknown> => Promise.all(reads.map((read) => read.ended));

const isAlike = (one: Asking, other: Asking): boolean =>
  one.level === other.level && Math.abs(one.deadlineAt - other.deadlineAt) <= DEADLINE_SLACK_MS;
