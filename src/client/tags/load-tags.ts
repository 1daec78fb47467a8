/** The tags of one run of a loader: those of the call, those that the loader adds, and the moment before it began. */

import { BLANK, keepShape } from '../base/shapes.js';
import type { Tagging } from '../codec/envelope.js';
import type { ClockReading } from './clock.js';
import { hasToken, type LoadStamp, type StampRequest } from './load-stamps.js';
import type { TagRead } from './marker-read.js';
import { scopesOf } from './nesting.js';
import { NEVER, parseTags } from './options.js';
import { allEnded, type Tags } from './tags.js';

/** With an `error` the moment is unknown, and the value counts as invalidated. */
export interface Stamped {
  readonly tagging: Tagging;
  readonly error?: unknown;
}

const NO_STAMP: LoadStamp = { readings: [{ moment: NEVER, log: '' }] };

export class LoadTags {
  #tags: readonly string[] | undefined;
  /** The first of `#tags`, whose markers are being read. */
  #readCount = 0;
  #reads: readonly TagRead[] = [];
  #stamp = NO_STAMP;
  #hasEnded = false;
  #hasWarned = false;

  constructor(
    private readonly parts: { readonly tags: Tags },
    private readonly request: StampRequest,
    private readonly given: readonly string[] | undefined,
  ) {
    this.#tags = given && distinct(given);
  }

  /**
   * Must end before the loader begins, and has ended if it returns nothing. Rejects only if the call has tags.
   * `reads`: those of their markers, if the call has just made them.
   */
  stamp(reads: readonly TagRead[] | undefined): Promise<void> | undefined {
    const stamp = this.parts.tags.loadStamps.take(this.request);
    if (this.#tags !== undefined) {
      this.#reads = reads ?? this.#prepare(this.#tags);
      this.#readCount = this.#tags.length;
      if (!('readings' in stamp && stamp.readings.every(hasMoment) && this.#reads.every(isFound)))
        return this.#stampGiven(stamp);
    }
    if ('then' in stamp) {
      return stamp.then((late) => {
        this.#stamp = late;
      });
    }
    this.#stamp = stamp;
    return undefined;
  }

  async #stampGiven(asked: LoadStamp | Promise<LoadStamp>): Promise<void> {
    const stamp = await asked;
    if ('error' in stamp) throw stamp.error;
    const { clock } = this.parts.tags;
    const scopes = scopesOf(this.request.scope);
    const moments = stamp.readings.every(hasMoment)
      ? stamp.readings.map(({ moment }) => moment)
      : await Promise.all(scopes.map((scope, at) => clock.now(scope, this.#deadlineAt, stamp.readings[at])));
    // A refill that takes a later version of the clock would end the value at once. Others run beside the loader.
    for (const read of this.#reads) {
      const at = scopes.indexOf(read.scope);
      if (read.marker === undefined) await read.responded;
      if (read.marker === undefined && read.refill?.followsClock(stamp.readings[at])) await read.ended();
      const refilled = read.refill?.clockMoment ?? NEVER;
      if (refilled > (moments[at] as string)) moments[at] = refilled;
    }
    this.#stamp = { readings: moments.map((moment) => ({ moment, log: '' })) };
  }

  /** Keeps the stamp usable while the loader runs. */
  renew(): void {
    const { scope, deadlineMs } = this.request;
    if (hasToken(this.#stamp)) this.parts.tags.loadStamps.renew(scope, deadlineMs);
  }

  /**
   * A late call comes from work that nobody awaits, where an error would end the process. So it only warns.
   * @throws HengeError INVALID_ARGUMENT
   */
  readonly add = (...added: (string | readonly string[])[]): void => {
    const tags = distinct(parseTags([...(this.#tags ?? []), ...added.flat()]));
    if (!this.#hasEnded) this.#tags = tags;
    else if (tags.length > (this.#tags?.length ?? 0) && !this.#hasWarned) {
      this.#hasWarned = true;
      const message = `addTags was called after its loader had returned, so the value lacks the tag '${tags.at(-1)}'`;
      process.emitWarning(message, { code: 'HENGE_LATE_TAGS' });
    }
  };

  /** The loader has returned. Undefined if its value has no tags. */
  end(): Stamped | Promise<Stamped> | undefined {
    const { scope } = this.request;
    const tags = this.#tags;
    this.#hasEnded = true;
    if (this.given === undefined) this.parts.tags.loadStamps.count(tags !== undefined);
    if (tags === undefined) return undefined;
    const stamp = this.#stamp;
    const failed = (error: unknown): Stamped => ({ tagging: { scope, moments: NEVER, tags }, error });
    if ('error' in stamp) return failed(stamp.error);
    const { readings } = stamp;
    const stamped = (moments: string[]): Stamped => ({ tagging: { scope, moments: moments.join(''), tags } });
    if (readings.every(hasMoment)) return stamped(readings.map(({ moment }) => moment));
    const created = scopesOf(scope).map((one, at) => {
      const reading = readings[at] as ClockReading;
      return hasMoment(reading) ? reading.moment : this.parts.tags.clock.since(one, reading.token, this.#deadlineAt);
    });
    this.#readAdded();
    return Promise.all(created).then(stamped, failed);
  }

  /** The value is being stored, with a protection of `protectMs` or 0. Undefined if its markers need nothing more. */
  finishMarkers(protectMs: number): Promise<unknown> | undefined {
    const tags = this.#tags;
    if (tags === undefined) return undefined;
    this.#readAdded();
    const reads = this.#reads;
    if (protectMs === 0) return reads.every(({ marker }) => marker !== undefined) ? undefined : allEnded(reads);
    return this.parts.tags.protect({ scope: this.request.scope, tags, ttlMs: protectMs }, reads, this.#deadlineAt);
  }

  #readAdded(): void {
    const tags = this.#tags ?? [];
    if (tags.length > this.#readCount) this.#reads = this.#reads.concat(this.#prepare(tags.slice(this.#readCount)));
    this.#readCount = tags.length;
  }

  #prepare(tags: readonly string[]): TagRead[] {
    return this.parts.tags.prepare(this.request.scope, tags, this.#deadlineAt);
  }

  /** The deadline of a step that begins now. */
  get #deadlineAt(): number {
    return this.parts.tags.cluster.clock.now + this.request.deadlineMs;
  }
}

keepShape(new LoadTags(BLANK, BLANK, undefined));

const hasMoment = (reading: ClockReading) => 'moment' in reading;
const isFound = ({ marker, refill }: TagRead): boolean => marker !== undefined && refill === undefined;

/** Most calls have a few tags, for which a Set costs more than the search. */
const SEARCHED_MAX = 8;

function distinct(tags: readonly string[]): readonly string[] {
  const isDistinct = tags.length <= SEARCHED_MAX && tags.every((tag, at) => tags.indexOf(tag) === at);
  return isDistinct ? tags : [...new Set(tags)];
}
