/**
 * The clock and the markers of a namespace, the *scope* (docs/internals/protocol.md, "Tags").
 *
 *   tag's marker ──missing──▶ marker of the tag's group ──missing──▶ clock ──missing──▶ written anew
 *
 * A moment is a version of the clock. A missing marker is refilled from the next one in this chain, which is never
 * older than the tag's last invalidation. So a lost marker may end valid values, but brings no value back.
 */

import type { Version } from '../../protocol/index.js';
import { Limit } from '../../protocol/index.js';
import { slotOf } from '../../ring/index.js';
import { HengeError } from '../base/errors.js';
import { reservedKey } from '../base/reserved.js';
import { ReadFlag } from '../calls/call.js';
import type { AckLevel, StoreOptions } from '../calls/options.js';
import { MOMENT_LENGTH } from '../codec/envelope.js';
import type { MarkerStore } from './marker-store.js';
import { NEVER } from './options.js';

/** Values from before `dead` are misses, and those from before `stale` are stale. */
export interface Marker {
  readonly dead: string;
  readonly stale: string;
}

/** The clock's version, or the token of its fill lease if it is missing. A user who may only read gets no token. */
export type ClockReading = { readonly moment: string } | { readonly token: Version | undefined };

/** Later than every moment. */
export const ALWAYS = 'g';

const GROUPS = 1_024;
const DAY_MS = 86_400_000;
/** Markers expire, so those of unused tags and namespaces do not pile up. */
const TAG_TTL_MS = DAY_MS;
export const CLOCK_TTL_MS = 30 * DAY_MS;
const PLACEHOLDER_TTL_MS = 60_000;
/** Ends the text of a marker that is protected from eviction. */
const PROTECTED = 'p';

export const clockKey = (scope: string): string => reservedKey(scope, 'clock');
export const groupKey = (scope: string, tag: string): string => reservedKey(scope, `group:${slotOf(tag) % GROUPS}`);
export const tagKey = (scope: string, tag: string): string => reservedKey(scope, `tag:${tag}`);

/** Undefined for a missing marker or a placeholder. */
export function markerOf(text: unknown): Marker | undefined {
  if (typeof text !== 'string' || text.length < 2 * MOMENT_LENGTH) return undefined;
  // V8 compares a slice of a string several times slower than a string of its own.
  const bytes = Buffer.from(text, 'latin1');
  const stale = text.startsWith(NEVER, MOMENT_LENGTH)
    ? NEVER
    : bytes.toString('latin1', MOMENT_LENGTH, 2 * MOMENT_LENGTH);
  return { dead: bytes.toString('latin1', 0, MOMENT_LENGTH), stale };
}

/** A node's refusal speaks of a key that the caller never named. */
export function explained(cause: unknown): unknown {
  if (!(cause instanceof HengeError) || cause.code !== 'REFUSED') return cause;
  const advice =
    'tags need the roles read and write, and a user with prefixes must use them on a namespace within those';
  return new HengeError('REFUSED', `${cause.message} (${advice})`, { cause });
}

export class Markers {
  constructor(private readonly store: MarkerStore) {}

  /** The moment now, or an earlier one. */
  now(scope: string, deadlineAt: number): Promise<string> {
    return this.#clock(scope, false, deadlineAt).catch((error) => Promise.reject(explained(error)));
  }

  /** Reads the clock, and creates none. */
  async read(scope: string, deadlineAt: number): Promise<ClockReading> {
    const found = await this.store.leased(clockKey(scope), deadlineAt);
    if ('bytes' in found) return { moment: found.version ?? NEVER };
    return { token: found.condition && 'ifVersion' in found.condition ? found.condition.ifVersion : undefined };
  }

  /**
   * A moment that is earlier than all invalidations since the reading. Every invalidation writes the clock, which voids
   * the token even if that clock is lost again. So a clock that was created with the token is such a moment. It holds
   * the token as its value, for the other loads that have the same one.
   */
  async since(scope: string, reading: ClockReading, deadlineAt: number): Promise<string> {
    if ('moment' in reading) return reading.moment;
    const { token } = reading;
    if (token === undefined) return NEVER;
    const key = clockKey(scope);
    const created = await this.store.set(key, token, { ifVersion: token, ttl: CLOCK_TTL_MS }, deadlineAt);
    if (created !== undefined) return created;
    const clock = await this.store.entry(key, ReadFlag.PRIMARY, deadlineAt);
    return clock?.value === token ? clock.version : NEVER;
  }

  /** The marker of a tag for which a read found none. */
  refill(scope: string, tag: string, deadlineAt: number): Promise<Marker> {
    const source = async (): Promise<string> => (await this.group(scope, tag, deadlineAt)).dead;
    return this.#refill(tagKey(scope, tag), TAG_TTL_MS, false, source, deadlineAt);
  }

  /** The marker of the tag's group, as a majority has it. */
  async group(scope: string, tag: string, deadlineAt: number): Promise<Marker> {
    const key = groupKey(scope, tag);
    const found = markerOf(await this.store.text(key, this.#level(true), deadlineAt));
    return found ?? this.#refill(key, CLOCK_TTL_MS, true, () => this.#clock(scope, true, deadlineAt), deadlineAt);
  }

  /** Protects a tag's marker for at least `ttlMs`: a protected value must not end because its marker was evicted. */
  async protect(scope: string, tag: string, ttlMs: number, deadlineAt: number): Promise<void> {
    const key = tagKey(scope, tag);
    const entry = await this.store.entry(key, ReadFlag.PRIMARY, deadlineAt);
    const marker = markerOf(entry?.value);
    if (entry === undefined || marker === undefined) return;
    // The expiry of such a marker ends the stale values, and must stay.
    const keepTtl = marker.stale !== NEVER;
    if ((entry.value as string).endsWith(PROTECTED) && (keepTtl || entry.ttlMs >= ttlMs)) return;
    const ttl = Math.min(ttlMs + Math.min(ttlMs, DAY_MS), Limit.TTL_MS_MAX);
    const options = { ifVersion: entry.version, ttl, keepTtl, protect: true };
    await this.store.set(key, marker.dead + marker.stale + PROTECTED, options, deadlineAt);
  }

  /**
   * The placeholder is written before the source is read. An invalidation that the source does not show yet deletes
   * the placeholder later, or the marker that replaced it. If nothing can be written, as for a user who may only read,
   * the source's moment still holds for this call.
   */
  async #refill(
    key: string,
    ttl: number,
    isSure: boolean,
    source: () => Promise<string>,
    deadlineAt: number,
  ): Promise<Marker> {
    const { store } = this;
    let ifVersion: Version | undefined;
    try {
      ifVersion = await store.set(key, '', { ifAbsent: true, ttl: PLACEHOLDER_TTL_MS }, deadlineAt);
      if (ifVersion === undefined) {
        const entry = await store.entry(key, this.#level(isSure), deadlineAt);
        const found = markerOf(entry?.value);
        if (found !== undefined) return found;
        ifVersion = entry?.version;
      }
    } catch {
      ifVersion = undefined;
    }
    const dead = await source();
    if (ifVersion !== undefined && dead !== ALWAYS) {
      await store.set(key, dead + NEVER, { ifVersion, ttl }, deadlineAt).catch(() => undefined);
    }
    return { dead, stale: NEVER };
  }

  /** `isSure`: the moment is no older than any invalidation that has ended; ALWAYS if this user cannot tell. */
  async #clock(scope: string, isSure: boolean, deadlineAt: number): Promise<string> {
    const key = clockKey(scope);
    for (;;) {
      const level = this.#level(isSure);
      const entry = await this.store.entry(key, level, deadlineAt);
      if (entry !== undefined) return entry.version;
      const ack = level === ReadFlag.QUORUM ? 'quorum' : 'one';
      try {
        const version = await this.#create(scope, ack, deadlineAt);
        if (version !== undefined) return version;
      } catch (error) {
        if (!(error instanceof HengeError) || error.code !== 'REFUSED') throw error;
        return isSure ? ALWAYS : NEVER;
      }
    }
  }

  /** Uses the token if it can, since running loads may hold it (`since`). Undefined: the clock exists. */
  async #create(scope: string, ack: AckLevel, deadlineAt: number): Promise<Version | undefined> {
    const reading = await this.read(scope, deadlineAt);
    if ('moment' in reading) return undefined;
    const { token } = reading;
    const write = (text: string, condition: StoreOptions): Promise<Version | undefined> =>
      this.store.set(clockKey(scope), text, { ...condition, ttl: CLOCK_TTL_MS, ack }, deadlineAt);
    const version = token === undefined ? undefined : await write(token, { ifVersion: token });
    return version ?? write('', { ifAbsent: true });
  }

  #level(isSure: boolean): number {
    return isSure && this.store.copies === 'enough' ? ReadFlag.QUORUM : ReadFlag.PRIMARY;
  }
}
