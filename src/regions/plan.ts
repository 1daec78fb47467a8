/**
 * Plans a follower's work for the records of a log. The log is for all followers, so it may have other prefixes too.
 */
import { databasePrefixes, isReserved, reservedKey, withoutDatabase } from '../client/base/reserved.js';
import type { SharedPrefix } from '../cluster/index.js';
import { NoteKind } from '../protocol/index.js';
import type { LogRecord } from './log-records.js';

const TAG_MARK = Buffer.from(reservedKey('', 'tag:'));
const STALE_BYTES = 8;
const NOTHING = Buffer.alloc(0);

interface Tags {
  readonly scope: string;
  readonly staleMs: number;
  readonly tags: Set<string>;
}

const beginsWith = (key: Buffer, prefix: Buffer): boolean =>
  key.length >= prefix.length && key.compare(prefix, 0, prefix.length, 0, prefix.length) === 0;

/** Each map is by the text of its values, so that nothing is done twice. */
export class Plan {
  readonly keys = new Map<string, Buffer>();
  readonly tags = new Map<string, Tags>();
  readonly clears = new Map<string, Buffer>();
  /** The cleared prefixes of apps' keys in database 0. */
  readonly appClears = new Map<string, Buffer>();
  /** The keys that the origin has set. */
  readonly sets: Buffer[] = [];
  /** The reason of the last gap. */
  gap: string | undefined;
  /** The records that are for this follower. */
  count = 0;
  /** The longest first, since its option counts. */
  readonly #shared: readonly { readonly bytes: Buffer; readonly hasLocalSets: boolean }[];
  readonly #local: readonly Buffer[];

  constructor(prefixes: readonly SharedPrefix[], records: readonly LogRecord[], localPrefixes: readonly string[] = []) {
    this.#local = localPrefixes.map((prefix) => Buffer.from(prefix));
    this.#shared = prefixes
      .map(({ prefix, hasLocalSets }) => ({ bytes: Buffer.from(prefix), hasLocalSets }))
      .sort((a, b) => b.bytes.length - a.bytes.length);
    for (const record of records) if (this.#add(record)) this.count++;
  }

  /** Whether a link has declared that the key stays in this region. */
  isLocal(key: Buffer): boolean {
    return this.#local.some((prefix) => beginsWith(withoutDatabase(key), prefix));
  }

  #add({ kind, bytes }: LogRecord): boolean {
    if (kind === NoteKind.SET || kind === NoteKind.CHANGE) return this.#addKey(bytes, kind === NoteKind.SET);
    if (kind === NoteKind.TAG) return this.#addTag(bytes);
    if (kind === NoteKind.CLEAR) return this.#addClear(bytes);
    if (kind === NoteKind.GAP) this.gap = bytes.toString();
    for (const database of [NOTHING, ...databasePrefixes()]) this.#addClear(database);
    return true;
  }

  #addKey(key: Buffer, isSet: boolean): boolean {
    const rest = withoutDatabase(key);
    const shared = this.#shared.find(({ bytes }) => beginsWith(rest, bytes));
    if (shared === undefined || (isSet && shared.hasLocalSets) || key.length === 0 || isReserved(key)) return false;
    if (this.isLocal(key)) return false;
    this.keys.set(key.toString('latin1'), key);
    if (isSet) this.sets.push(key);
    return true;
  }

  /** The values of a namespace may have shared keys if it lies within a prefix, or a prefix within it. */
  #addTag(bytes: Buffer): boolean {
    const markAt = bytes.indexOf(TAG_MARK, STALE_BYTES);
    if (markAt < 0) return false;
    const scope = bytes.subarray(STALE_BYTES, markAt);
    if (this.isLocal(scope)) return false;
    if (!this.#shared.some((one) => beginsWith(scope, one.bytes) || beginsWith(one.bytes, scope))) return false;
    const staleMs = Number(bytes.readBigUInt64LE());
    const name = `${staleMs} ${scope.toString()}`;
    const group = this.tags.get(name) ?? { scope: scope.toString(), staleMs, tags: new Set<string>() };
    this.tags.set(name, group);
    group.tags.add(bytes.toString('utf8', markAt + TAG_MARK.length));
    return true;
  }

  #addClear(cleared: Buffer): boolean {
    if (isReserved(cleared) || this.isLocal(cleared)) return false;
    const rest = withoutDatabase(cleared);
    const database = cleared.subarray(0, cleared.length - rest.length);
    const met = this.#shared.filter(({ bytes }) => beginsWith(rest, bytes) || beginsWith(bytes, rest));
    for (const { bytes } of met) {
      const prefix = bytes.length > rest.length ? Buffer.concat([database, bytes]) : cleared;
      this.clears.set(prefix.toString('latin1'), prefix);
      if (database.length > 0) continue;
      this.appClears.set(prefix.toString('latin1'), prefix);
      this.#addOuterMarkers(prefix, rest.length);
    }
    return met.length > 0;
  }

  /**
   * A namespace around the prefix may have given a stamp for a shared key. The origin's clear has ended such stamps
   * with the namespace's markers, and a gap may hide any of its tags.
   */
  #addOuterMarkers(prefix: Buffer, bytesMin: number): void {
    for (let length = bytesMin; length < prefix.length; length++) {
      if (length > 0 && prefix[length - 1] !== ':'.charCodeAt(0)) continue;
      const markers = reservedKey(prefix.subarray(0, length), '') as Buffer;
      this.clears.set(markers.toString('latin1'), markers);
    }
  }
}
