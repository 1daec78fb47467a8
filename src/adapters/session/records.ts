/**
 * Sessions as items: JSON under the session's id.
 *
 * A logout replaces the session with a tombstone. A request that loaded the session earlier may still save or renew it.
 * Each of those writes is conditional on the version that it read, so it finds the tombstone and is dropped.
 *
 * A logout that fails owes a late delete, like any set. A save that fails owes none, or it would log its user out.
 *
 * A renewal moves the record's expiry by a conditional touch, and loads take the cookie's expiry from there. It writes
 * the session only if the cookie has changed otherwise, or the session lacks protection.
 *
 * Sessions are protected from eviction as far as share.ts grants it. One that is not ends with a space, which JSON
 * allows, and gets another chance whenever it is loaded.
 *
 * Any other value counts as no session. An error would lock its visitor out, even from the login page.
 */

import { LinkedMap } from '../../client/base/linked-map.js';
import { BLANK, keepShape } from '../../client/base/shapes.js';
import { KEEPS_OLD, MUST_LAST } from '../../client/base/write-marks.js';
import { type Henge, HengeError, type Keyspace, type Version } from '../../index.js';
import { failoverMsOf } from '../base/connection.js';
import { LateWrites } from '../base/late-writes.js';
import { finiteTtl } from '../base/settings.js';
import { isForeign, type Warnings } from '../base/warnings.js';
import { type Attempt, afterDoubt, hasCode, inAttempts, WriteDeadline, wasInterrupted } from './attempts.js';
import {
  type Cookie,
  canStandFor,
  caughtUp,
  expiryOf,
  generationOf,
  hasData,
  isUsable,
  type SessionData,
} from './cookies.js';
import { formatDate } from './dates.js';
import { ProtectedShare } from './share.js';
import { isSuperseded } from './superseded.js';

export interface RecordSettings {
  readonly protect: boolean;
  /** Undefined: longer than a failover. */
  readonly deadlineMs: number | undefined;
}

/**
 * What a read found under an id: a session or a tombstone. Like `Loaded` it lives as long as its request, and V8 would
 * pretenure such a literal, which keeps all sessions until a major GC.
 */
export class Stored {
  constructor(
    readonly value: unknown,
    readonly version: Version,
    /** By `Date.now`. */
    readonly expiresAt: number,
  ) {}
}

/** A record with a session. */
export class Loaded {
  /** A copy of the cookie in the record. */
  readonly cookie: Cookie;
  /** The expiry of the cookie in `data`. */
  readonly expiry: number | undefined;
  /** The same as that cookie has it. */
  readonly expires: unknown;

  constructor(
    readonly stored: Stored,
    /** The session for the app, which may change it. */
    readonly data: SessionData,
    /** The expiry that the record's cookie says. */
    readonly cookieExpiry: number | undefined,
  ) {
    this.cookie = { ...data.cookie };
    this.expiry = caughtUp(this.cookie, cookieExpiry, stored.expiresAt);
    if (this.expiry !== cookieExpiry) (data.cookie as { expires: unknown }).expires = formatDate(this.expiry as number);
    this.expires = data.cookie?.expires;
  }
}

keepShape(new Stored(BLANK, BLANK, 0));
keepShape(new Loaded(BLANK, {}, undefined));

/** What a renewal gives a session. */
export interface Renewal {
  readonly cookie: Cookie | undefined;
  /** By `Date.now`. */
  readonly expiresAt: number;
}

/** A session is `loaded` once its visitor has come back. A login makes a `regenerated` one. */
export type Standing = 'new' | 'loaded' | 'regenerated';

/** A session to write. */
export interface Draft {
  readonly json: string;
  /** By `Date.now`. */
  readonly expiresAt: number;
  /** A stored session keeps its expiry, which another request may have moved. */
  readonly keepsExpiry?: boolean;
  readonly hasData: boolean;
  /** Undefined: it counts as loaded if it is stored already. */
  readonly standing: Standing | undefined;
}

const TOMBSTONE = 'null';
/** Three times as long as Node.js lets a request take to arrive. */
const TOMBSTONE_MS = 15 * 60_000;
const UNKNOWN_VERSION = '' as Version;
const UNPROTECTED = ' ';
const FULL = "a node's protected share is full, so it may evict idle sessions; raise --memory or --max-protected";
const CONTENDED = 'other processes wrote the session until the deadline; it was not saved';
/** A load waits no longer for the protection of its session: reads go on during a failover, and writes do not. */
const PROTECT_MS_MAX = 1_000;
/** A try that waits keeps the process alive. */
const LATE_TOMBSTONE_DEADLINE_MS = 1_000;
/** By default a write waits this much longer than a failover takes. */
const DEADLINE_MARGIN_MS = 1_000;
/** About 2 MB of ids. The oldest is forgotten. */
const EXPOSED_MAX = 20_000;
/** A read with a level bypasses the near cache. */
const FOR_VISITOR = { read: 'primary' } as const;
/** Sessions that `clear` ends at once. */
const BATCH_SIZE = 500;

export class SessionRecords {
  readonly #share: ProtectedShare;
  /** The last save or logout of each session that has one under way. They keep their order, although they repeat. */
  readonly #writes = new Map<string, Promise<unknown>>();
  /** Loaded sessions that found no protection, with their expiries. Their tombstones may be evicted too. */
  readonly #exposed = new LinkedMap<string, number>();
  readonly #lateTombstones = new LateWrites();

  constructor(
    private readonly keys: Keyspace,
    private readonly settings: RecordSettings,
    private readonly warnings: Warnings,
  ) {
    this.#share = new ProtectedShare(keys.client as Henge);
  }

  /** Reads a session for a visitor who has come back. */
  async load(id: string): Promise<Loaded | undefined> {
    // An app may respond without waiting for its save or logout. The caller of that write gets its error.
    if (this.#writes.size > 0 && this.#writes.has(id)) await this.#writes.get(id)?.catch(() => {});
    const stored = await this.#read(id, FOR_VISITOR);
    const loaded = this.#sessionIn(stored);
    if (stored !== undefined && loaded === undefined) this.#reportMiss(id, stored);
    if (loaded === undefined || !this.settings.protect || isProtected(loaded.stored)) return loaded;
    return { ...loaded, stored: await this.#protect(id, loaded.stored, hasData(loaded.data)) };
  }

  /** Stores a session whatever its id holds. `isIdNew`: any record that a repeat finds there is a later one. */
  create(id: string, draft: Draft, isIdNew: boolean): Promise<unknown> {
    if (!isIdNew) return this.#inTurn(id, this.#overwriting(id, draft));
    let repeat: Attempt<unknown> | undefined;
    return this.#inTurn(id, (deadline, mayHaveRun) => {
      if (!mayHaveRun) return this.#put(id, draft, optionsOf(deadline.msLeft));
      repeat ??= this.#updating(id, draft);
      return repeat(deadline, mayHaveRun);
    });
  }

  /** Reads first, so that a repeat can tell a later save or logout from the record that it is to replace. */
  #overwriting(id: string, draft: Draft): Attempt<unknown> {
    let before: Stored | undefined;
    return async (deadline, mayHaveRun) => {
      const stored = await this.#reread(id, deadline.msLeft);
      if (!mayHaveRun) before = stored;
      const isLater = stored !== undefined && stored.version > (before?.version ?? UNKNOWN_VERSION);
      if (isLater) return this.#updating(id, draft, before)(deadline, mayHaveRun);
      return this.#put(id, draft, optionsOf(deadline.msLeft));
    };
  }

  /** Stores a session unless it has been destroyed. `known` saves a read. Resolves to whether it was stored before. */
  update(id: string, draft: Draft, known?: Stored): Promise<boolean> {
    return this.#inTurn(id, this.#updating(id, draft, known));
  }

  #updating(id: string, draft: Draft, known?: Stored): Attempt<boolean> {
    let replaced = known;
    return async (deadline, mayHaveRun) => {
      for (let given = mayHaveRun ? undefined : known; ; given = undefined) {
        const stored = given ?? (await this.#reread(id, deadline.msLeft));
        if (stored?.value === TOMBSTONE) return true;
        if (stored === undefined && this.#hasEnded(id, draft)) return false;
        if (mayHaveRun && isSuperseded(loadedOf(stored), loadedOf(replaced), draft.json)) return true;
        replaced = stored;
        if (await this.#put(id, draft, replacing(stored, deadline.msLeft), stored)) return stored !== undefined;
        if (given === undefined && deadline.hasPassed) throw new HengeError('DEADLINE', CONTENDED);
      }
    };
  }

  /** Replaces a session of the generation `from` with one of `to`. False: the id has no such session. */
  replace(id: string, draft: Draft, { from, to }: { readonly from: string; readonly to: unknown }): Promise<boolean> {
    let replaced: Loaded | undefined;
    return this.#inTurn(id, async (deadline, mayHaveRun) => {
      do {
        const loaded = loadedOf(await this.#reread(id, deadline.msLeft));
        if (loaded === undefined) return false;
        const generation = generationOf(loaded.data) ?? id;
        const mayBeOwn = mayHaveRun && generation === to;
        if (generation !== from && !mayBeOwn) return false;
        if (mayBeOwn && isSuperseded(loaded, replaced, draft.json)) return true;
        replaced = loaded;
        if (await this.#put(id, draft, replacing(loaded.stored, deadline.msLeft), loaded.stored)) return true;
      } while (!deadline.hasPassed);
      throw new HengeError('DEADLINE', CONTENDED);
    });
  }

  /** Gives a stored session a new cookie and expiry, and keeps its data. It creates nothing. */
  async renew(id: string, renewal: Renewal, known?: Loaded): Promise<void> {
    const deadline = new WriteDeadline(this.#deadlineMs);
    let refused: Version | undefined;
    let lost: HengeError | undefined;
    for (let given = known; ; given = undefined) {
      try {
        const loaded = given ?? loadedOf(await this.#reread(id, deadline.msLeft));
        if (loaded === undefined) return;
        const { stored } = loaded;
        // A touch that was refused at a version that is still current has met a session without protection.
        if (stored.version !== refused && this.#mayTouch(loaded, renewal)) {
          if (await this.#touch(id, stored, renewal, deadline)) return;
          refused = stored.version;
        } else if (await this.#rewrite(id, stored, renewal, deadline)) return;
        // If others write the session until the deadline, they have renewed it.
        if (given === undefined && deadline.hasPassed) return;
      } catch (error) {
        if (lost?.maybeApplied) throw afterDoubt(error);
        if (lost !== undefined || !wasInterrupted(error, deadline)) throw error;
        lost = error as HengeError;
      }
    }
  }

  async destroy(id: string): Promise<void> {
    try {
      await this.#inTurn(id, (deadline) => this.#logOut(id, deadline));
    } catch (error) {
      // The late delete ends the session, but a request that has loaded it would find its id free, and save it again.
      this.#lateTombstones.owe(id, error, () => this.#markIfFree(id), TOMBSTONE_MS);
      throw error;
    }
  }

  async #logOut(id: string, deadline: WriteDeadline): Promise<void> {
    // The write must be made even if the read fails, or no delete is owed.
    const wasInUse = (): Promise<boolean> =>
      this.#reread(id, deadline.msLeft).then(
        (stored) => this.#wasInUse(stored),
        () => true,
      );
    const protect = this.settings.protect && (this.#canSpareTombstone(id) || (await wasInUse()));
    await this.#set(id, TOMBSTONE, '', {
      ...optionsOf(deadline.msLeft),
      ttl: TOMBSTONE_MS,
      protect,
      [KEEPS_OLD]: false,
    });
  }

  /** It waits behind the late delete, and so replaces nothing that this has spared. */
  #markIfFree(id: string): Promise<unknown> {
    const protect = this.settings.protect && this.#canSpareTombstone(id);
    const options = replacing(undefined, LATE_TOMBSTONE_DEADLINE_MS);
    return this.#set(id, TOMBSTONE, '', { ...options, ttl: TOMBSTONE_MS, protect });
  }

  #canSpareTombstone(id: string): boolean {
    return this.#share.canSpare(id.length + TOMBSTONE.length);
  }

  /** Every session once, with its id. */
  async *all<Session>(): AsyncGenerator<[string, Session], void, undefined> {
    for await (const ids of this.#batchesOfIds()) {
      const found = await Promise.all(ids.map((id) => this.#reread(id)));
      for (const [at, stored] of found.entries()) {
        const data = this.#sessionIn(stored)?.data;
        if (data !== undefined) yield [ids[at] as string, data as Session];
      }
    }
  }

  async clear(): Promise<void> {
    for await (const ids of this.#batchesOfIds()) await Promise.all(ids.map((id) => this.destroy(id)));
  }

  readonly #deadlineMs = (): number => this.settings.deadlineMs ?? failoverMsOf(this.keys) + DEADLINE_MARGIN_MS;

  async *#batchesOfIds(): AsyncGenerator<string[], void, undefined> {
    // A scan may repeat keys while nodes join or fail.
    const seen = new Set<string>();
    const batch: string[] = [];
    for await (const key of this.keys.scan({ deadlineMs: this.#deadlineMs() })) {
      if (typeof key !== 'string' || seen.has(key)) continue;
      seen.add(key);
      if (batch.push(key) === BATCH_SIZE) yield batch.splice(0);
    }
    yield batch;
  }

  #inTurn<T>(id: string, write: Attempt<T>): Promise<T> {
    const deadline = new WriteDeadline(this.#deadlineMs);
    const run = () => inAttempts(write, deadline);
    const done = this.#writes.get(id)?.then(run, run) ?? run();
    this.#writes.set(id, done);
    const forget = () => this.#writes.get(id) === done && this.#writes.delete(id);
    done.then(forget, forget);
    return done;
  }

  #read(id: string, options: Parameters<Keyspace['getEntry']>[1]): Promise<Stored | undefined> {
    const askedAt = Date.now();
    return this.keys.getEntry(id, options).then(
      (entry) => entry && new Stored(textOf(entry.value), entry.version, askedAt + entry.ttlMs),
      (error) => {
        if (!isForeign(error)) throw error;
        this.warnings.foreign();
        // Its version is unknown, and no write is conditional on that of a tombstone.
        return { value: TOMBSTONE, version: UNKNOWN_VERSION, expiresAt: askedAt };
      },
    );
  }

  /** The node has counted a hit for an item that is no session. */
  #reportMiss(id: string, { value, version }: Stored): void {
    const isLogout = value === TOMBSTONE && version !== UNKNOWN_VERSION;
    this.keys.reportRead(id, isLogout ? 'deleted' : 'absent', FOR_VISITOR.read);
  }

  /** A read of the store's own, which counts as neither hit nor miss. */
  #reread(id: string, deadlineMs?: number): Promise<Stored | undefined> {
    return this.#read(id, { read: 'primary', deadlineMs, uncounted: true });
  }

  #sessionIn(stored: Stored | undefined): Loaded | undefined {
    const loaded = loadedOf(stored);
    if (loaded === undefined && isSession(stored)) this.warnings.foreign();
    return loaded;
  }

  #mayTouch({ stored, cookie, cookieExpiry }: Loaded, renewal: Renewal): boolean {
    return (!this.settings.protect || isProtected(stored)) && canStandFor(cookie, cookieExpiry, renewal.cookie);
  }

  /** An imported session looks protected and is not, so the node checks that too. */
  #touch(id: string, stored: Stored, renewal: Renewal, deadline: WriteDeadline): Promise<unknown> {
    const condition = { version: stored.version, mustBeProtected: this.settings.protect };
    const ttl = finiteTtl(renewal.expiresAt - Date.now());
    return this.keys.touchIf(id, ttl, condition, { ack: 'one', deadlineMs: deadline.msLeft });
  }

  #rewrite(id: string, stored: Stored, { cookie, expiresAt }: Renewal, deadline: WriteDeadline): Promise<unknown> {
    const data: SessionData = JSON.parse(stored.value as string);
    if (cookie !== undefined) data.cookie = cookie;
    const draft: Draft = { json: JSON.stringify(data), expiresAt, hasData: hasData(data), standing: 'loaded' };
    return this.#put(id, draft, replacing(stored, deadline.msLeft, false), stored);
  }

  /**
   * Whether a tombstone deserves protection in a crowded share. Every login ends a session, and passport's logout
   * stores and ends an empty one for any visitor. A flood of those must not fill the share.
   */
  #wasInUse(stored: Stored | undefined): boolean {
    if (stored === undefined) return false;
    if (isProtected(stored)) return true;
    const data = loadedOf(stored)?.data;
    return data !== undefined && hasData(data) && this.#share.hasRoom(TOMBSTONE.length);
  }

  /** Whether a session that is missing has expired, or may have had a tombstone that was evicted. */
  #hasEnded(id: string, draft: Draft): boolean {
    return draft.expiresAt <= Date.now() || (this.#exposed.get(id) ?? 0) > Date.now();
  }

  /** If the share is full, this writes the session all the same: eviction spares what was just written. */
  async #protect(id: string, stored: Stored, isWorthIt: boolean): Promise<Stored> {
    const json = (stored.value as string).trimEnd();
    if (!isWorthIt && !this.#share.canSpare(0)) return stored;
    const draft: Draft = {
      json,
      expiresAt: stored.expiresAt,
      keepsExpiry: true,
      hasData: isWorthIt,
      standing: 'loaded',
    };
    const deadlineMs = Math.min(this.#deadlineMs(), PROTECT_MS_MAX);
    const writing = this.#put(id, draft, replacing(stored, deadlineMs, false), stored);
    // The session was read, so the request can go on. Its next load tries again.
    const written = await writing.catch(() => undefined);
    this.#exposed.delete(id);
    if (written !== undefined && !isProtected(written)) this.#exposed.set(id, stored.expiresAt);
    this.#exposed.trim({ sizeMax: EXPOSED_MAX });
    return { ...stored, ...written };
  }

  /** Completes the options. */
  #put(id: string, draft: Draft, options: WriteOptions, stored?: Stored): Promise<Written | undefined> {
    const { protect: mayProtect } = this.settings;
    options.ttl = finiteTtl(draft.expiresAt - Date.now());
    options.keepTtl = draft.keepsExpiry === true;
    options.protect = mayProtect && this.#deservesProtection(draft, stored);
    return this.#set(id, draft.json, mayProtect ? UNPROTECTED : '', options);
  }

  #deservesProtection({ json, hasData, standing }: Draft, stored: Stored | undefined): boolean {
    if (stored !== undefined && isProtected(stored)) return true;
    const isNew = standing === undefined ? stored === undefined : standing === 'new';
    if (isNew || !hasData) return (hasData || !isNew) && this.#share.canSpare(json.length);
    if (this.#share.hasRoom(json.length) || standing === 'regenerated') return true;
    this.warnings.once('HENGE_SESSION_PROTECTED_FULL', FULL);
    return false;
  }

  /**
   * Where a node has no protection to give, this writes without it, and ends the text with `mark`. Undefined: the write
   * had no condition, or it failed.
   */
  #set(id: string, text: string, mark: string, options: WriteOptions): Promise<Written | undefined> {
    const value = options.protect ? text : text + mark;
    return (this.keys.set(id, value, options) as Promise<Version | undefined>).then(
      (version) => (version === undefined ? undefined : { value, version }),
      (error) => {
        if (!options.protect || !hasCode(error, 'PROTECTED_FULL')) throw error;
        this.#share.noteFull();
        this.warnings.once('HENGE_SESSION_PROTECTED_FULL', FULL);
        return this.#set(id, text, mark, { ...options, protect: false });
      },
    );
  }
}

type Written = Pick<Stored, 'value' | 'version'>;

/** The options of one `set`. They are filled in step by step, which takes 6 ns; spreads take 70. */
interface WriteOptions {
  /** A higher default of the client would fail on a single node. */
  readonly ack: 'one';
  readonly deadlineMs: number;
  readonly local: true;
  readonly [MUST_LAST]: boolean;
  readonly [KEEPS_OLD]: boolean;
  ttl: number;
  keepTtl: boolean;
  protect: boolean;
  ifVersion?: Version;
  ifAbsent?: true;
}

function optionsOf(deadlineMs: number, mustLast = true): WriteOptions {
  return {
    ack: 'one',
    deadlineMs,
    local: true,
    ttl: 0,
    keepTtl: false,
    protect: false,
    [MUST_LAST]: mustLast,
    [KEEPS_OLD]: true,
  };
}

/** The options of a write that runs only if its id still holds what was read. */
function replacing(stored: Stored | undefined, deadlineMs: number, mustLast = true): WriteOptions {
  const options = optionsOf(deadlineMs, mustLast);
  if (stored === undefined) options.ifAbsent = true;
  else options.ifVersion = stored.version;
  return options;
}

keepShape(replacing(BLANK, 0));

function isSession(stored: Stored | undefined): stored is Stored {
  return stored !== undefined && stored.value !== TOMBSTONE;
}

function isProtected({ value }: Written): boolean {
  return typeof value === 'string' && !value.endsWith(UNPROTECTED);
}

/** An import with --decode may have stored a session as an object. */
function textOf(value: unknown): unknown {
  if (typeof value !== 'object' || !(value as SessionData | null)?.cookie) return value;
  try {
    return JSON.stringify(value);
  } catch {
    // It has a bigint, so it was never JSON.
    return value;
  }
}

/** Undefined: the record has no session. */
function loadedOf(stored: Stored | undefined): Loaded | undefined {
  if (!isSession(stored)) return undefined;
  const data = parse(stored.value);
  if (data === undefined || !isUsable(data.cookie)) return undefined;
  const cookieExpiry = expiryOf(data.cookie);
  if (data.cookie?.expires && cookieExpiry === undefined) return undefined;
  return new Loaded(stored, data, cookieExpiry);
}

/** Undefined: the value is no object in JSON. */
function parse(value: unknown): SessionData | undefined {
  try {
    const data = typeof value === 'string' ? JSON.parse(value) : undefined;
    return typeof data === 'object' && data !== null && !Array.isArray(data) ? data : undefined;
  } catch {
    return undefined;
  }
}
