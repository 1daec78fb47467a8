/** The reads of one keyspace that are more than a request: those that name tags, and those of the near cache. */

import { Purpose } from '../../protocol/index.js';
import { abortable, abortError } from '../base/abort.js';
import { type CallDefaults, deadlineOf, ENTRY_OPTIONS, GET_OPTIONS, readFlags } from '../base/call-options.js';
import { checkKey, joinKeys, type Key } from '../base/key.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { ON_UNUSABLE } from '../base/write-marks.js';
import { isForNear, type Near } from '../near/near.js';
import { type Bulk, type Cluster, type Kept, type Lease, purposeOf, ResultKind } from '../requests/cluster.js';
import type { EntryOptions, GetOptions } from '../tags/call-options.js';
import type { TagRead } from '../tags/marker-read.js';
import { parseTags } from '../tags/options.js';
import type { Tags } from '../tags/tags.js';
import type { OnUnusable, ReadCounts, ReadNote } from './counts.js';
import { isValueless, type Judged, type Opening, type ValueResolver } from './value-resolver.js';

/** The parts of a client that reads need. */
export interface ReadParts {
  readonly settings: CallDefaults;
  readonly cluster: Cluster;
  readonly near: Near | undefined;
  readonly tags: Tags;
  readonly resolver: ValueResolver;
  readonly counts: ReadCounts;
}

const onUnusableOf = (options: EntryOptions | undefined): OnUnusable | undefined =>
  (options as { readonly [ON_UNUSABLE]?: OnUnusable } | undefined)?.[ON_UNUSABLE];

const knownOf = (resultKind: ResultKind, options: EntryOptions | undefined): EntryOptions['known'] =>
  resultKind === ResultKind.ENTRY ? options?.known : undefined;

/** Whether the caller names tags, accepts a stale value, or needs `Reads.open` for another reason. */
export const needsOpening = (resultKind: ResultKind, options: EntryOptions | undefined): boolean =>
  Boolean(options?.tags !== undefined || options?.stale || knownOf(resultKind, options) || onUnusableOf(options));

export class Reads {
  /** Reads are not ordered if they are steps of a call that runs alone on its key. */
  constructor(
    private readonly parts: ReadParts,
    private readonly prefix: string,
    private readonly isOrdered = true,
  ) {}

  /**
   * Reads the stored bytes together with the markers of the caller's tags, which belong to `scope`, and opens them.
   * The reads of those markers are added to `markers`. getOrSet has checked its options already.
   */
  open<T>(
    key: Key,
    resultKind: ResultKind,
    options: EntryOptions | undefined,
    bulk?: Bulk,
    note?: ReadNote,
    scope = this.prefix,
    markers?: TagRead[],
  ): Promise<T> {
    const { cluster, tags, resolver } = this.parts;
    const signal = options?.signal;
    if (signal?.aborted) throw abortError(signal);
    checkKey(key);
    // The caller may reuse its buffer, and the join copies it.
    const read = new OpenRead(this.parts, joinKeys(this.prefix, key), resultKind, options);
    const near = isForNear(options) ? this.#nearFor(read) : undefined;
    read.isOrdered = this.isOrdered;
    read.bulk = bulk;
    if (near !== undefined) read.useNear(signal);
    if (options?.tags !== undefined) {
      const given = resultKind === ResultKind.FRESHNESS ? options.tags : parseTags(options.tags);
      read.given = new GivenTags(scope, given, tags.ask(scope, given, read, markers));
    }
    const known = knownOf(resultKind, options);
    const reading = known ? resolver.withKnown(read, scope, known) : read;
    // A hit of getOrSet has been counted by Near.fresh.
    const kept = near?.wrapped(read.key, resultKind === ResultKind.VALUE);
    if (kept) return this.#openKept(kept, reading, signal, note) as Promise<T>;
    const found = near?.read(read.key, () => cluster.read(read.key, read) as Promise<Kept | Lease>);
    const result = (found ?? cluster.read(read.key, read)).then((it) => {
      const deadlineAt = bulk === undefined ? read.deadlineAt : bulk.progressAt + read.deadlineMs;
      return resolver.open(it, deadlineAt > read.deadlineAt ? { ...reading, deadlineAt } : reading);
    });
    return (signal === undefined ? result : abortable(result, signal)) as Promise<T>;
  }

  /** The value of a key that the near cache admits; undefined for other keys. */
  near<T>(near: Near, key: Key, options: GetOptions | undefined, note?: ReadNote): Promise<T | undefined> | undefined {
    checkKey(key);
    const fullKey = joinKeys(this.prefix, key);
    if (!near.admits(fullKey)) return undefined;
    const ask = (waitedMs = 0): Promise<Kept | Lease> => {
      const { cluster, settings } = this.parts;
      return cluster.read(fullKey, {
        as: ResultKind.KEPT,
        deadlineMs: Math.max(1, Math.ceil(deadlineOf(options, settings.deadlineMs, GET_OPTIONS) - waitedMs)),
        level: readFlags(options?.read, settings.readFlags),
        purpose: purposeOf(ResultKind.VALUE, options),
        isOrdered: true,
        signal: options?.signal,
      });
    };
    const open = (kept: Kept, isKept: boolean): unknown => {
      const read = new OpenRead(this.parts, fullKey, ResultKind.VALUE, options);
      read.useNear(options?.signal);
      if (isKept) return this.#openKept(kept, read, options?.signal, note);
      const result = Promise.resolve(this.parts.resolver.open(kept, read));
      return options?.signal === undefined ? result : abortable(result, options.signal);
    };
    const hit = options?.uncounted ? undefined : () => this.parts.counts.nearHit(fullKey, note);
    // A call with its own deadline or signal may have to end before an earlier read does, so it cannot wait for one.
    const mayWait = options?.deadlineMs === undefined && options?.signal === undefined;
    return near.get(fullKey, ask, open, hit, mayWait) as Promise<T | undefined>;
  }

  /** The value of a wrapped item of the near cache. */
  #openKept(kept: Kept, reading: Opening, signal: AbortSignal | undefined, note?: ReadNote): Promise<unknown> {
    const { resolver, counts } = this.parts;
    const result = Promise.resolve(resolver.open(kept, { ...reading, isKept: true })).then((value) => {
      if (reading.resultKind === ResultKind.FRESHNESS) return { ...(value as Judged), isKept: true };
      if (value !== undefined && reading.purpose !== Purpose.OWN) counts.nearHit(reading.key, note);
      return value;
    });
    return signal === undefined ? result : abortable(result, signal);
  }

  /** The near cache, if it may serve the read. */
  #nearFor({ key, resultKind }: OpenRead): Near | undefined {
    const { near } = this.parts;
    const mayServe = resultKind === ResultKind.FRESHNESS || (resultKind === ResultKind.VALUE && near?.admits(key));
    return mayServe ? near : undefined;
  }
}

/**
 * A call's first request, and what opens its response: one object serves both on the hot path of a tagged hit. It and
 * GivenTags wait for the response, and are classes to avoid pretenuring (base/young.ts).
 */
class OpenRead implements Opening {
  declare readonly key: Key;
  declare readonly resultKind: ResultKind;
  declare readonly level: number;
  declare readonly want: Opening['want'];
  declare readonly purpose: number;
  declare readonly deadlineMs: number;
  declare readonly deadlineAt: number;
  declare readonly mayBeStale: boolean;
  declare readonly onUnusable: OnUnusable | undefined;
  declare readonly isVersioned: boolean;
  declare readonly lease: 'take' | undefined;
  declare readonly wantsMoment: boolean;
  as: typeof ResultKind.FOUND_BYTES | typeof ResultKind.KEPT = ResultKind.FOUND_BYTES;
  isOrdered = true;
  bulk: Bulk | undefined = undefined;
  signal: AbortSignal | undefined = undefined;
  isNear = false;
  given: GivenTags | undefined = undefined;

  /** @throws HengeError INVALID_ARGUMENT */
  constructor({ settings, cluster }: ReadParts, key: Key, resultKind: ResultKind, options: EntryOptions | undefined) {
    const isEntry = resultKind === ResultKind.ENTRY;
    const isLoad = resultKind === ResultKind.FRESHNESS;
    const known = knownOf(resultKind, options);
    const hasValue = known?.version !== undefined && known.value !== undefined;
    this.key = key;
    this.resultKind = resultKind;
    this.deadlineMs = isLoad
      ? (options?.deadlineMs ?? settings.deadlineMs)
      : deadlineOf(options, settings.deadlineMs, isEntry ? ENTRY_OPTIONS : GET_OPTIONS);
    this.deadlineAt = cluster.clock.now + this.deadlineMs;
    this.level = readFlags(options?.read, settings.readFlags);
    this.want = hasValue || isValueless(resultKind) ? 'wrapper' : 'value';
    this.purpose = purposeOf(resultKind, options);
    this.mayBeStale = isEntry && options?.stale === true;
    this.onUnusable = onUnusableOf(options);
    this.isVersioned = isEntry || resultKind === ResultKind.TTL;
    this.wantsMoment = isLoad;
    this.lease = isLoad ? 'take' : undefined;
  }

  /** The near cache may serve the read and its markers, and keep their responses. */
  useNear(signal: AbortSignal | undefined): void {
    this.isNear = true;
    this.as = ResultKind.KEPT;
    this.signal = signal;
  }
}

class GivenTags {
  constructor(
    readonly scope: string,
    readonly tags: readonly string[],
    readonly reads: TagRead[],
  ) {}
}

keepShape(new OpenRead(BLANK, '', ResultKind.VALUE, undefined));
keepShape(new GivenTags('', [], []));
