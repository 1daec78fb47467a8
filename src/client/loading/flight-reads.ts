/**
 * The reads of getOrSet. Calls of one key that begin at the same moment share a read, so a burst costs one request.
 * A later call never shares it: the key may have changed since the read was sent.
 */

import { RequestFlag } from '../../protocol/index.js';
import type { Key } from '../base/key.js';
import { AnswerKind, type Call, ReadFlag } from '../calls/call.js';
import type { Judged } from '../reading/opener.js';
import type { Requests } from '../requests/requests.js';
import type { TagRead } from '../tags/marker-read.js';
import type { FlightCache, LoadParts } from './flight-cache.js';
import type { Task } from './options.js';

type Read = Promise<Judged>;

interface Shared {
  readonly found: Read;
  /** Undefined if the near cache answers, or the request waits behind a write. */
  readonly call: Call | undefined;
}

const NOW = Promise.resolve();

export class FlightReads {
  /** Reads that began in this run of microtasks, in which no response can have arrived. */
  #recent = new Map<string, Shared>();
  /** The same for keys that are bytes, as latin1. */
  #recentBytes = new Map<string, Shared>();
  readonly #forgetAll = (): void => this.forget();
  /** One request to the leader answers a read. */
  readonly #isDirect: boolean;

  constructor(
    private readonly parts: LoadParts,
    private readonly requests: Requests,
    private readonly cache: FlightCache,
  ) {
    this.#isDirect = parts.near === undefined && parts.settings.readFlags === ReadFlag.PRIMARY;
  }

  /** The first read of a call. Hot path: besides the request it costs one entry in a map. */
  first<T>(task: Task<T>, markers: TagRead[] | undefined): Read {
    const { key, scope, tags } = task;
    const { read, deadlineMs } = task.options;
    const { loadStamps } = this.parts.tags;
    if (tags === undefined) loadStamps.readAhead(scope, task.deadlineMs);
    else loadStamps.readAheadTagged(scope, task.deadlineMs);
    if (read !== undefined || deadlineMs !== undefined || tags !== undefined) {
      return this.cache.read(key, { read, deadlineMs, tags }, scope, markers);
    }
    const recent = typeof key === 'string' ? this.#recent : this.#recentBytes;
    const id = typeof key === 'string' ? key : (key as Buffer).toString('latin1');
    const shared = recent.get(id);
    // A request that has left cannot tell the node of another caller.
    if (shared !== undefined && shared.call?.isUnsent !== false) {
      shared.call?.countCaller();
      return shared.found;
    }
    const { fleet } = this.parts;
    fleet.takeLeasedRead();
    const found = this.#isDirect ? this.#askLeader(key) : this.cache.read(key, {}, scope);
    if (recent.size === 0) void NOW.then(this.#forgetAll);
    recent.set(id, { found, call: fleet.takeLeasedRead() });
    return found;
  }

  /** A later read of an open call, from the leader. */
  again<T>({ key, scope, deadlineMs, tags }: Task<T>, markers: TagRead[] | undefined): Read {
    return this.cache.read(key, { read: 'primary', deadlineMs, tags, uncounted: true }, scope, markers);
  }

  /** A write is being sent, and later calls must read after it. */
  forget(): void {
    // A cleared Map's old table links to the new one. Once promoted, it keeps later values alive until a major GC.
    if (this.#recent.size > 0) this.#recent = new Map();
    if (this.#recentBytes.size > 0) this.#recentBytes = new Map();
  }

  #askLeader(key: Key): Read {
    try {
      return this.requests.send(this.requests.read(key, RequestFlag.LEASE, AnswerKind.FRESHNESS, undefined), undefined);
    } catch (error) {
      return Promise.reject(error);
    }
  }
}
