/**
 * Reads one key of the source as it is now. Most keys are short strings, and take two commands in one round trip. Any
 * other key is measured before it is read, or read in steps, so that a huge one does not fill this process.
 */
import { addressOf } from './address.js';
import { Broken, type Connection, replyOf, type Word } from './connection.js';
import { FIELD_BYTES, FIELDS_MAX } from './items.js';
import { nameOf, type SourceKey, wireOf } from './selection.js';
import type { Source } from './source.js';

/** `expiresAt` is on the clock of performance.now(); Infinity: never. */
export type Reading =
  | { readonly kind: 'absent' }
  | { readonly kind: 'skipped'; readonly reason: string }
  | { readonly kind: 'string'; readonly bytes: Buffer; readonly expiresAt: number }
  | { readonly kind: 'hash'; readonly words: readonly Buffer[]; readonly expiresAt: number };

/** Resolves when the import has room for a value of this size. */
export type Reserve = (bytes: number) => Promise<void>;
type Ask = (name: string, ...words: Word[]) => Promise<unknown>;

/** Strings below this length are read at once. With the keys of a round it bounds the memory that they take. */
const SHORT_BYTES = 8_192;
const HSCAN_FIELDS = '256';
/** What a field is taken to need before it was read. */
const FIELD_BYTES_GUESS = 1_024;
/** With each hash, the size of a larger one before it counts this much less. */
const HASH_BYTES_DECAY = 0.995;
/** Redirects, and changes of type, during the read of one key. */
const ATTEMPTS_MAX = 16;
const ABSENT: Reading = { kind: 'absent' };
const skipped = (reason: string): Reading => ({ kind: 'skipped', reason });

export class Reader {
  /** False once the source has said that it does not know HPTTL. */
  #hasFieldExpiry = true;
  /** Redis does not tell the bytes of a hash, so it is taken to be as large as the recent ones. */
  #hashBytes: number;

  constructor(
    private readonly source: Source,
    private readonly valueBytesMax: number,
  ) {
    this.#hashBytes = valueBytesMax;
  }

  /** @throws Broken, Refused */
  async read({ database, name }: SourceKey, reserve: Reserve): Promise<Reading> {
    const key = wireOf(name);
    let server = this.source.ownerOf(name);
    let isAsking = false;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const connection = await server.connection(database);
      const ask = askerOf(connection, key, isAsking);
      try {
        return (await this.#readShort(ask)) ?? (await this.#readByType(ask, reserve));
      } catch (error) {
        const reply = replyOf(error);
        if (/^NOPERM .*\bkeys?\b/.test(reply)) return skipped('no-permission');
        const [, kind, place] = /^(MOVED|ASK) \d+ (\S+)/.exec(reply) ?? [];
        if (place === undefined && !reply.startsWith('WRONGTYPE')) throw connection.explain(error);
        if (place !== undefined) server = this.source.serverAt(addressOf(place, server.address));
        if (place !== undefined) isAsking = kind === 'ASK';
      }
    }
    throw new Broken('The source keeps redirecting a key, or changing its type.');
  }

  /** Undefined if the key is no short string. */
  async #readShort(ask: Ask): Promise<Reading | undefined> {
    const askedAt = performance.now();
    const [bytes, ttlMs] = (await Promise.all([
      ask('getrange', '0', String(SHORT_BYTES - 1)).catch(unlessWrongType),
      ask('pttl'),
    ])) as [Buffer | undefined, number];
    if (ttlMs === -2) return ABSENT;
    // GETRANGE also gives an empty string for a key that was created just after it.
    if (bytes === undefined || bytes.length === 0 || bytes.length === SHORT_BYTES) return undefined;
    return { kind: 'string', bytes, expiresAt: expiryOf(ttlMs, askedAt) };
  }

  async #readByType(ask: Ask, reserve: Reserve): Promise<Reading> {
    const type = String(await ask('type'));
    if (type === 'none') return ABSENT;
    if (type === 'hash') return this.#readHash(ask, reserve);
    if (type !== 'string') return skipped(type);
    const length = Number(await ask('strlen'));
    if (length > this.valueBytesMax) return skipped('large-string');
    await reserve(length);
    const askedAt = performance.now();
    const [bytes, ttlMs] = (await Promise.all([ask('get'), ask('pttl')])) as [Buffer | null, number];
    return bytes === null || ttlMs === -2 ? ABSENT : { kind: 'string', bytes, expiresAt: expiryOf(ttlMs, askedAt) };
  }

  async #readHash(ask: Ask, reserve: Reserve): Promise<Reading> {
    const length = Number(await ask('hlen'));
    if (length > FIELDS_MAX) return skipped('large-hash');
    await reserve(Math.min(this.valueBytesMax, Math.max(this.#hashBytes, length * FIELD_BYTES_GUESS)));
    const fields = await this.#readFields(ask);
    if (fields === undefined) return skipped('large-hash');
    if (fields.length === 0) return ABSENT;
    const askedAt = performance.now();
    const [ttlMs, hasExpiry] = await Promise.all([ask('pttl') as Promise<number>, this.#expires(ask, fields)]);
    if (ttlMs === -2) return ABSENT;
    // In Henge such a field would live for ever.
    if (hasExpiry) return skipped('expiring-fields');
    return { kind: 'hash', words: fields.flat(), expiresAt: expiryOf(ttlMs, askedAt) };
  }

  /** Undefined if the hash is too large. */
  async #readFields(ask: Ask): Promise<[Buffer, Buffer][] | undefined> {
    // HSCAN may return a field twice.
    const fields = new Map<string, [Buffer, Buffer]>();
    let [cursor, bytes] = ['0', 0];
    do {
      const [next, words] = (await ask('hscan', cursor, 'count', HSCAN_FIELDS)) as [Buffer, Buffer[]];
      cursor = next.toString();
      for (let at = 0; at < words.length; at += 2) {
        const field = words.slice(at, at + 2) as [Buffer, Buffer];
        const name = nameOf(field[0]);
        if (!fields.has(name)) bytes += FIELD_BYTES + name.length + field[1].length;
        fields.set(name, field);
      }
      this.#hashBytes = Math.max(bytes, this.#hashBytes * HASH_BYTES_DECAY);
      if (bytes > this.valueBytesMax || fields.size > FIELDS_MAX) return undefined;
    } while (cursor !== '0');
    return [...fields.values()];
  }

  async #expires(ask: Ask, fields: readonly [Buffer, Buffer][]): Promise<boolean> {
    if (!this.#hasFieldExpiry) return false;
    try {
      const ttls = await ask('hpttl', 'fields', String(fields.length), ...fields.map(([name]) => name));
      return Array.isArray(ttls) && ttls.some((ttlMs) => ttlMs >= 0);
    } catch (error) {
      if (!/^ERR (unknown command|Henge does not offer)/i.test(replyOf(error))) throw error;
      this.#hasFieldExpiry = false;
      return false;
    }
  }
}

/** Sends commands on one key. A node that is receiving the key's slot needs ASKING before each. */
function askerOf(connection: Connection, key: Word, isAsking: boolean): Ask {
  if (!isAsking) return (name, ...words) => connection.send(name, [key, ...words]);
  return async (name, ...words) =>
    (await Promise.all([connection.send('asking', []), connection.send(name, [key, ...words])]))[1];
}

function unlessWrongType(error: unknown): undefined {
  if (!replyOf(error).startsWith('WRONGTYPE')) throw error;
}

const expiryOf = (ttlMs: number, askedAt: number): number => (ttlMs < 0 ? Number.POSITIVE_INFINITY : askedAt + ttlMs);
