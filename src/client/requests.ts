/**
 * Drafts the requests of one keyspace and sends them. Every request passes through here, so this is where the prefix,
 * the deadline, the levels and the signal are applied, and where a write invalidates what the process holds of its key.
 */

import { Opcode, RequestFlag } from '../protocol/index.js';
import { abortable, abortError } from './base/abort.js';
import type { Kept, Lease } from './calls/answer.js';
import { AnswerKind, copyOfDraft, Draft, type Found, isWrite } from './calls/call.js';
import type { KeyOrder } from './calls/key-order.js';
import { checkKey, joinKeys } from './connection/frame-writer.js';
import { isForNear, type Near } from './near/near.js';
import {
  ackFlags,
  type CallOptions,
  type ClientSettings,
  deadlineOf,
  type Key,
  type ReadOptions,
  readFlags,
  type WriteOptions,
} from './options.js';
import type { Fleet } from './routing/fleet.js';
import { ENTRY_OPTIONS, type EntryOptions, GET_OPTIONS } from './tags/call-options.js';
import { askingOf, type Opener, type Opening } from './tags/opener.js';
import { parseTags } from './tags/options.js';
import { Reviver, type Sender } from './tags/reviver.js';
import type { Tags } from './tags/tags.js';

/** The reads and loads of getOrSet, which a write outdates. */
interface Outdated {
  forget(key: Key): void;
}

/** The parts of a client that all its keyspaces use. */
export interface Shared {
  readonly fleet: Fleet;
  readonly settings: ClientSettings;
  readonly near: Near | undefined;
  readonly tags: Tags;
  readonly opener: Opener;
  readonly order: KeyOrder;
}

export class Requests {
  readonly #shared: Shared;
  readonly #order: KeyOrder;
  readonly #sender: Sender;
  readonly #settings: ClientSettings;
  readonly #flights: Outdated;
  readonly #prefix: string;
  readonly #near: Near | undefined;
  readonly #draft = new Draft();

  constructor(shared: Shared, flights: Outdated, prefix: string) {
    const { fleet, settings, near, opener } = shared;
    this.#shared = shared;
    this.#order = shared.order;
    this.#draft.unwrapper = opener;
    const sender = fleet.compressor ?? fleet.large;
    this.#sender = settings.classes === undefined ? sender : new Reviver(sender, opener, fleet);
    this.#settings = settings;
    this.#flights = flights;
    this.#prefix = prefix;
    this.#near = near;
  }

  /** Begins a request. Hot path: fields of one object are set. */
  #begin(opcode: number, key: Key, options: CallOptions | undefined, names?: object): Draft {
    checkKey(key);
    const draft = this.#draft;
    draft.opcode = opcode;
    draft.key = this.#prefix === '' ? key : joinKeys(this.#prefix, key);
    draft.deadlineMs = deadlineOf(options, this.#settings.deadlineMs, names);
    draft.encoding = 0;
    draft.extrasBytes = 0;
    draft.value = undefined;
    return draft;
  }

  read(key: Key, flags: number, answer: AnswerKind, options: ReadOptions | undefined): Draft {
    const draft = this.#begin(Opcode.GET, key, options, answer === AnswerKind.ENTRY ? ENTRY_OPTIONS : GET_OPTIONS);
    draft.answer = answer;
    draft.flags = flags | readFlags(options?.read, this.#settings.readFlags);
    return draft;
  }

  write(opcode: number, key: Key, options: WriteOptions | undefined, names?: object): Draft {
    const draft = this.#begin(opcode, key, options, names);
    draft.flags = ackFlags(options?.ack, this.#settings.ackFlags);
    this.#flights.forget(draft.key);
    return draft;
  }

  send<T>(draft: Draft, options: CallOptions | undefined): Promise<T> {
    if (!this.#order.isEmpty && this.#order.has(draft.key))
      return this.sendAfter(copyOfDraft(draft), undefined, options);
    return this.#send(draft, options);
  }

  /** Sends a draft of its own after the key's earlier requests, and after `prepare`. Later ones wait for it. */
  sendAfter<T>(draft: Draft, prepare: (() => Promise<void>) | undefined, options: CallOptions | undefined): Promise<T> {
    const { fleet } = this.#shared;
    const signal = options?.signal;
    if (signal?.aborted) throw abortError(signal);
    fleet.checkOpen();
    const wrote = isWrite(draft.opcode);
    if (wrote) this.#near?.forget(draft.key);
    const sent = this.#order.add(draft.key, prepare?.(), () => fleet.goOn(() => this.#send(draft, options)));
    return (signal === undefined ? sent : abortable(sent, signal, wrote)) as Promise<T>;
  }

  #send<T>(draft: Draft, options: CallOptions | undefined): Promise<T> {
    const signal = options?.signal;
    if (signal === undefined && this.#near === undefined) return this.#sender.issue(draft) as Promise<T>;
    if (signal?.aborted) throw abortError(signal);
    const wrote = isWrite(draft.opcode);
    const sent = this.#near !== undefined && wrote ? this.#writePastNear(this.#near, draft) : this.#sender.issue(draft);
    return (signal === undefined ? sent : abortable(sent, signal, wrote)) as Promise<T>;
  }

  /** Forgets the key before and after the write: a read during a delayed write may have kept the old value. */
  #writePastNear(near: Near, draft: Draft): Promise<unknown> {
    const { key } = draft;
    near.forget(key);
    return this.#sender.issue(draft).finally(() => near.forget(key));
  }

  /** Reads a key for a caller who may name tags, or accept a stale value. */
  get<T>(key: Key, flags: number, answer: AnswerKind, options: EntryOptions | undefined): Promise<T> {
    if (options?.tags !== undefined || options?.stale) return this.open(key, flags, answer, options);
    return this.send(this.read(key, flags, answer, options), options);
  }

  /** Reads the stored bytes together with the markers of the caller's tags, which belong to `scope`, and opens them. */
  open<T>(
    key: Key,
    flags: number,
    answer: AnswerKind,
    options: EntryOptions | undefined,
    scope = this.#prefix,
  ): Promise<T> {
    const signal = options?.signal;
    if (signal?.aborted) throw abortError(signal);
    const draft = this.read(key, flags, answer, options);
    const near = this.#nearFor(draft, options);
    const reading = this.#opening(draft, options, near !== undefined, scope);
    // A hit of getOrSet has been counted by Near.fresh.
    const kept = near?.wrapped(draft.key, answer === AnswerKind.VALUE);
    let found: Promise<Found | Lease>;
    if (near === undefined) {
      draft.answer = AnswerKind.FOUND_BYTES;
      found = this.send(draft, undefined);
    } else found = kept ? Promise.resolve(kept) : near.read(draft.key, () => this.ask(key, flags, options));
    const result = found.then((it) => this.#shared.opener.open(it, reading));
    return (signal === undefined ? result : abortable(result, signal)) as Promise<T>;
  }

  /** The value of a wrapped item of the near cache. */
  openKept(kept: Kept, key: Key, options: ReadOptions | undefined): Promise<unknown> {
    const reading = this.#opening(this.read(key, 0, AnswerKind.VALUE, options), undefined, true, this.#prefix);
    const result = Promise.resolve(this.#shared.opener.open(kept, reading));
    return options?.signal === undefined ? result : abortable(result, options.signal);
  }

  /** The near cache, if it may answer the read. */
  #nearFor({ key, answer }: Draft, options: ReadOptions | undefined): Near | undefined {
    if (this.#near === undefined || !isForNear(options)) return undefined;
    return answer === AnswerKind.FRESHNESS || (answer === AnswerKind.VALUE && this.#near.admits(key))
      ? this.#near
      : undefined;
  }

  /** What the opener must know of a drafted read. Begins to read the markers of the caller's tags. */
  #opening(draft: Draft, options: EntryOptions | undefined, isNear: boolean, scope: string): Opening {
    const { fleet, tags: client } = this.#shared;
    const { flags, answer } = draft;
    const key = typeof draft.key === 'string' ? draft.key : Buffer.from(draft.key);
    const deadlineAt = fleet.now + draft.deadlineMs;
    const mayBeStale = options?.stale === true && answer === AnswerKind.ENTRY;
    if (options?.tags === undefined) return { key, flags, answer, deadlineAt, isNear, mayBeStale };
    const tags = parseTags(options.tags);
    fleet.checkOpen();
    const reads = client.ask(scope, tags, askingOf({ flags, deadlineAt, isNear }));
    return { key, flags, answer, deadlineAt, isNear, mayBeStale, given: { scope, tags, reads } };
  }

  /** A read whose answer the near cache may keep. */
  ask(key: Key, flags: number, options: ReadOptions | undefined): Promise<Kept | Lease> {
    return this.send(this.read(key, flags | RequestFlag.WANT_META, AnswerKind.KEPT, options), options);
  }
}
