/**
 * The clock of a scope: a key that every invalidation writes. Its versions are the *moments* by which values and
 * markers are compared (docs/internals/protocol.md, "Tags"). Its value names the last invalidations (clock-log.ts).
 */

import type { Version } from '../../protocol/index.js';
import { type Cluster, Level, ResultKind, tokenOf, type Write } from '../requests/cluster.js';
import { baseOf, boundOf, type ClockEntry, entryOf, isOpenLog, LOGGED_GROUPS_MAX } from './clock-log.js';
import { ALWAYS, CLOCK_TTL_MS, clockKey, explained } from './markers.js';
import { EXEMPT, isRefusal, outerScopesOf, RefusedScopes } from './nesting.js';
import { NEVER } from './options.js';
import { UnsentReads } from './unsent-reads.js';

/** The clock's version, or the token of its fill lease if it is missing. A user who may only read gets no token. */
export type ClockReading = { readonly moment: string; readonly log: string } | { readonly token: Version | undefined };

const REFUSED: ClockReading = { moment: EXEMPT, log: '' };

export class Clock {
  readonly refused: RefusedScopes;
  readonly #unsent = new UnsentReads<Promise<ClockReading>>();
  /** Readings whose token has been used. Thousands of refills may share one. */
  readonly #used = new WeakSet<ClockReading>();

  constructor(private readonly cluster: Cluster) {
    this.refused = new RefusedScopes(cluster.clock);
  }

  /** Reads the clock, and creates none. */
  read(scope: string, deadlineAt: number): Promise<ClockReading> {
    const known = this.unsent(scope, deadlineAt);
    return known ?? this.#unsent.add(scope, '', Level.LEADER, deadlineAt, () => this.#read(scope, deadlineAt));
  }

  /** Reads the clocks of the scopes around this one, and creates none. */
  readOuter(scope: string, deadlineAt: number): (ClockReading | Promise<ClockReading>)[] {
    return outerScopesOf(scope).map((outer) => {
      if (this.refused.has(outer)) return REFUSED;
      return this.read(outer, deadlineAt).catch((error) => {
        if (!isRefusal(error)) throw error;
        this.refused.add(outer);
        return REFUSED;
      });
    });
  }

  /** The reading that a call with this deadline would share, since its request has not left. */
  unsent(scope: string, deadlineAt: number): Promise<ClockReading> | undefined {
    return this.#unsent.find(scope, '', Level.LEADER, deadlineAt);
  }

  /** Creates the clock if the reading has found none. A read that follows shows the outcome, in the same round trip. */
  start(scope: string, reading: ClockReading, deadlineAt: number): void {
    if ('moment' in reading || reading.token === undefined || this.#used.has(reading)) return;
    this.#used.add(reading);
    this.#write(scope, reading.token, { version: reading.token }, deadlineAt).catch(() => undefined);
  }

  /** The moment now, or an earlier one. `known`: a reading that the caller has just made. */
  async now(scope: string, deadlineAt: number, known?: ClockReading): Promise<string> {
    try {
      const reading = known ?? (await this.read(scope, deadlineAt));
      if ('moment' in reading) return reading.moment;
      this.start(scope, reading, deadlineAt);
      return (await this.#sureEntry(scope, deadlineAt))?.version ?? NEVER;
    } catch (error) {
      throw explained(error);
    }
  }

  /** The moments of a value that is loaded now. */
  moments(scope: string, deadlineAt: number): Promise<string> {
    const own = this.now(scope, deadlineAt);
    if (scope === '') return own;
    const outer = this.#outerNow(scope, this.readOuter(scope, deadlineAt), deadlineAt);
    return Promise.all([own, outer]).then((moments) => moments.join(''));
  }

  /**
   * A moment that is no older than any invalidation of the group that has ended; ALWAYS if this user cannot tell.
   * `started`: the caller is creating the clock if it is missing, and has sent that write when this resolves.
   */
  async sure(scope: string, group: number, deadlineAt: number, started?: Promise<unknown>): Promise<string> {
    const first = started === undefined ? undefined : await this.#entry(scope, Level.BEST, deadlineAt);
    if (first === undefined && started !== undefined) await started;
    const entry = first ?? (await this.#sureEntry(scope, deadlineAt));
    return entry === undefined ? ALWAYS : boundOf(entry, group);
  }

  /**
   * Begins an invalidation of the groups, and resolves to its moment. `mayLog`: enough copies are there, so the clock's
   * value has all invalidations that have ended. Otherwise it is replaced, and the invalidation counts for all groups.
   */
  async advance(
    scope: string,
    groups: ReadonlySet<number>,
    mayLog: boolean,
    deadlineAt: () => number,
  ): Promise<string> {
    const change = { kind: 'append', value: Array.from(groups, entryOf).join(''), ttlMs: 0 } as const;
    const how = { bulk: 'crowd', mustLast: true, if: 'present' } as const;
    const append = () => this.cluster.write(clockKey(scope), change, { ...how, deadlineAt: deadlineAt() });
    const fits = mayLog && groups.size < LOGGED_GROUPS_MAX;
    const logged = fits ? ((await append()) ?? (await this.#create(scope, deadlineAt()).then(append))) : undefined;
    const version = logged?.version ?? ((await this.#write(scope, '', undefined, deadlineAt(), true)) as Version);
    // Begins the next log. If this loses against another invalidation, that one does.
    if (mayLog && !isOpenLog(logged?.length ?? 0)) await this.#write(scope, version, { version }, deadlineAt(), true);
    return version;
  }

  /** Like `moments`, unless the scope has no clock. */
  async peek(scope: string, deadlineAt: number): Promise<string | undefined> {
    const entry = this.#entry(scope, Level.LEADER, deadlineAt);
    const [own, ...outer] = await Promise.all([entry, ...this.readOuter(scope, deadlineAt)]);
    return own && own.version + (await this.#outerNow(scope, outer, deadlineAt));
  }

  /**
   * A moment that is earlier than all invalidations since a read got the token. Every invalidation writes the clock,
   * which voids the token even if that clock is lost again. So a clock that was created with the token is such a
   * moment. It has the token as its base, which the other loads with that token can use.
   */
  async since(scope: string, token: Version | undefined, deadlineAt: number): Promise<string> {
    if (token === undefined) return NEVER;
    try {
      const created = await this.#write(scope, token, { version: token }, deadlineAt);
      if (created !== undefined) return created;
      const clock = await this.#entry(scope, Level.LEADER, deadlineAt);
      return clock?.value === token ? clock.version : baseOf(clock?.value) === token ? token : NEVER;
    } catch (error) {
      throw explained(error);
    }
  }

  async #outerNow(scope: string, readings: ReturnType<Clock['readOuter']>, deadlineAt: number): Promise<string> {
    const moments = outerScopesOf(scope).map(async (outer, at) => this.now(outer, deadlineAt, await readings[at]));
    return (await Promise.all(moments)).join('');
  }

  async #read(scope: string, deadlineAt: number): Promise<ClockReading> {
    const sharing = this.#unsent;
    const as = ResultKind.FOUND_BYTES;
    const how = { as, deadlineAt, bulk: 'crowd', lease: 'take', isVersioned: true, sharing } as const;
    const found = await this.cluster.read(clockKey(scope), how);
    if (!('bytes' in found)) return { token: tokenOf(found) };
    return { moment: found.version ?? NEVER, log: found.bytes.toString('latin1') };
  }

  /**
   * Creates a missing clock. Undefined if this user may not. A new clock is a fill, which waits for no replica, so the
   * read makes sure that they have it.
   */
  async #sureEntry(scope: string, deadlineAt: number): Promise<ClockEntry | undefined> {
    for (;;) {
      const entry = await this.#entry(scope, Level.BEST, deadlineAt);
      if (entry !== undefined) return entry;
      try {
        await this.#create(scope, deadlineAt);
      } catch (error) {
        if (!isRefusal(error)) throw error;
        return undefined;
      }
    }
  }

  /** Uses the token if it can, since running loads may hold it (`since`). */
  async #create(scope: string, deadlineAt: number): Promise<void> {
    const reading = await this.read(scope, deadlineAt);
    if ('moment' in reading) return;
    const { token } = reading;
    const version = token && (await this.#write(scope, token, { version: token }, deadlineAt));
    if (version === undefined) await this.#write(scope, '', 'absent', deadlineAt);
  }

  #entry(scope: string, level: number, deadlineAt: number): Promise<ClockEntry | undefined> {
    return this.cluster.read(clockKey(scope), { as: ResultKind.ENTRY, deadlineAt, bulk: 'crowd', level });
  }

  /** `mustLast`: the write is a step of an invalidation. */
  #write(scope: string, value: string, condition: Write['if'], deadlineAt: number, mustLast = false) {
    const how = { deadlineAt, bulk: 'crowd', if: condition, mustLast } as const;
    return this.cluster.write(clockKey(scope), { kind: 'set', value, ttlMs: CLOCK_TTL_MS }, how);
  }
}
