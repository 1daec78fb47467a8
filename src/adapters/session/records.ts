/**
 * Sessions as items: JSON under the session's id, protected from eviction.
 *
 * A logout replaces the session with a tombstone. A request that loaded the session earlier may still save it, as
 * @fastify/session does after every request. That save is conditional, finds the tombstone, and is dropped.
 */
import { type AckLevel, HengeError, type Keyspace, type SetOptions, type Version } from '../../index.js';
import { DurableWrites, hasCode } from './durable.js';

export interface RecordSettings {
  readonly protect: boolean;
  readonly deadlineMs: number;
}

export interface FoundSession {
  readonly data: object;
  readonly ttlMs: number;
}

const TOMBSTONE = 'null';
/** Three times as long as Node.js lets a request take to arrive. */
const TOMBSTONE_MS = 15 * 60_000;
/** Sessions that `clear` ends at once. */
const BATCH_SIZE = 500;

export class SessionRecords {
  readonly #keys: Keyspace;
  readonly #settings: RecordSettings;
  readonly #durable: DurableWrites;
  /** The last save or logout of each session that has one under way. They keep their order, although they repeat. */
  readonly #writes = new Map<string, Promise<void>>();
  #hasWarned = false;

  constructor(keys: Keyspace, settings: RecordSettings) {
    this.#keys = keys;
    this.#settings = settings;
    this.#durable = new DurableWrites(keys);
  }

  async find(id: string): Promise<FoundSession | undefined> {
    // A read with a level bypasses the near cache.
    const entry = await this.#keys.getEntry(id, { read: 'primary' });
    if (entry === undefined || entry.value === TOMBSTONE) return undefined;
    return { data: parse(entry.value), ttlMs: entry.ttlMs };
  }

  /** Stores a session whatever its id holds. */
  create(id: string, json: string, ttl: number): Promise<void> {
    return this.#inTurn(id, async (ack) => void (await this.#put(id, json, { ttl, ack })));
  }

  /** Stores a session unless it has been destroyed. */
  update(id: string, json: string, ttl: number): Promise<void> {
    return this.#inTurn(id, async (ack) => {
      const { deadlineMs } = this.#settings;
      for (const endAt = performance.now() + deadlineMs; performance.now() < endAt; ) {
        const entry = await this.#keys.getEntry(id, { read: 'primary', deadlineMs });
        if (entry?.value === TOMBSTONE) return;
        const condition = entry === undefined ? { ifAbsent: true as const } : { ifVersion: entry.version };
        if ((await this.#put(id, json, { ttl, ack, ...condition })) !== undefined) return;
      }
      throw new HengeError('DEADLINE', 'other processes wrote the session until the deadline; it was not saved');
    });
  }

  /** Keeps the protection, and creates nothing. A tombstone stays one. */
  async touch(id: string, ttl: number): Promise<void> {
    const touch = () => this.#keys.touch(id, ttl, { ack: 'one', deadlineMs: this.#settings.deadlineMs });
    await touch().catch((error) => (hasCode(error, 'CONNECTION_LOST') ? touch() : Promise.reject(error)));
  }

  destroy(id: string): Promise<void> {
    return this.#inTurn(id, async (ack) => {
      const options = { ttl: TOMBSTONE_MS, ack, deadlineMs: this.#settings.deadlineMs };
      // A logout must work when the protected share is full.
      await this.#put(id, TOMBSTONE, options).catch((error) =>
        hasCode(error, 'PROTECTED_FULL') ? this.#keys.set(id, TOMBSTONE, options) : Promise.reject(error),
      );
    });
  }

  /** Every session once, with its id. */
  async *all(): AsyncGenerator<[string, object], void, undefined> {
    for await (const ids of this.#batchesOfIds()) {
      const found = await Promise.all(ids.map((id) => this.find(id)));
      for (const [at, session] of found.entries()) if (session !== undefined) yield [ids[at] as string, session.data];
    }
  }

  async clear(): Promise<void> {
    for await (const ids of this.#batchesOfIds()) await Promise.all(ids.map((id) => this.destroy(id)));
  }

  async *#batchesOfIds(): AsyncGenerator<string[], void, undefined> {
    // A scan may repeat keys while nodes join or fail.
    const seen = new Set<string>();
    const batch: string[] = [];
    for await (const key of this.#keys.scan({ deadlineMs: this.#settings.deadlineMs })) {
      if (typeof key !== 'string' || seen.has(key)) continue;
      seen.add(key);
      if (batch.push(key) === BATCH_SIZE) yield batch.splice(0);
    }
    yield batch;
  }

  #inTurn(id: string, write: (ack: AckLevel) => Promise<void>): Promise<void> {
    const run = () => this.#durable.run(write);
    const done = this.#writes.get(id)?.then(run, run) ?? run();
    this.#writes.set(id, done);
    const forget = () => this.#writes.get(id) === done && this.#writes.delete(id);
    done.then(forget, forget);
    return done;
  }

  /** Resolves as `set` does: with a condition, to the version or undefined. */
  async #put(id: string, json: string, options: SetOptions): Promise<Version | undefined> {
    const set = (protect: boolean) =>
      this.#keys.set(id, json, { ...options, protect, deadlineMs: this.#settings.deadlineMs }) as Promise<never>;
    try {
      return await set(this.#settings.protect);
    } catch (error) {
      if (!hasCode(error, 'UNSUPPORTED')) throw error;
      if (!this.#hasWarned) {
        const message = "A node's release cannot protect sessions from eviction. Upgrade it, or it may lose some.";
        process.emitWarning(message, { code: 'HENGE_SESSION_UNPROTECTED' });
      }
      this.#hasWarned = true;
      return set(false);
    }
  }
}

function parse(value: unknown): object {
  let cause: unknown;
  try {
    const data: unknown = typeof value === 'string' ? JSON.parse(value) : undefined;
    if (typeof data === 'object' && data !== null) return data;
  } catch (error) {
    cause = error;
  }
  throw new HengeError('CORRUPT_VALUE', "the value under this session's id is no session", { cause });
}
