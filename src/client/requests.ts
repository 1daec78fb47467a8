/**
 * Drafts the requests of one keyspace and sends them. Every request passes through here, so this is where the prefix,
 * the deadline, the levels and the signal are applied, and where a write invalidates what the process holds of its key.
 */

import { Opcode, RequestFlag } from '../protocol/index.js';
import { abortable, abortError } from './abort.js';
import type { Kept, Lease } from './calls/answer.js';
import { AnswerKind, Draft, isWrite } from './calls/call.js';
import { checkKey, joinKeys } from './node/frame-writer.js';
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
import type { Fleet } from './routes/fleet.js';
import type { Near } from './values/near.js';
import { Reviver, type Sender } from './values/reviver.js';

/** The reads and loads of getOrSet, which a write outdates. */
interface Outdated {
  forget(key: Key): void;
}

export class Requests {
  readonly #sender: Sender;
  readonly #settings: ClientSettings;
  readonly #flights: Outdated;
  readonly #prefix: Key;
  readonly #near: Near | undefined;
  readonly #draft = new Draft();

  constructor(fleet: Fleet, settings: ClientSettings, flights: Outdated, prefix: Key, near: Near | undefined) {
    const sender = fleet.compressor ?? fleet;
    this.#sender = settings.classes === undefined ? sender : new Reviver(sender, settings.classes);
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
    const draft = this.#begin(Opcode.GET, key, options);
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

  /** A read whose answer the near cache may keep. */
  ask(key: Key, flags: number, options: ReadOptions | undefined): Promise<Kept | Lease> {
    return this.send(this.read(key, flags | RequestFlag.WANT_META, AnswerKind.KEPT, options), options);
  }
}
