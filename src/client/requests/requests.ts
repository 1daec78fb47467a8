/**
 * Drafts the requests of one keyspace and sends them. Every request passes through here, so this is where the prefix,
 * the deadline, the levels and the signal are applied, and where a write invalidates what the process holds of its key.
 */

import { Opcode } from '../../protocol/index.js';
import { abortable, abortError } from '../base/abort.js';
import { backgroundOf, resultOf } from '../base/background.js';
import {
  ackFlags,
  type CallDefaults,
  type CallOptions,
  deadlineOf,
  ENTRY_OPTIONS,
  GET_OPTIONS,
  localFlag,
  type ReadOptions,
  readFlags,
  type WriteOptions,
} from '../base/call-options.js';
import { checkKey, joinKeys, type Key } from '../base/key.js';
import { MUST_LAST } from '../base/write-marks.js';
import { type Decoder, Mark, ResultKind } from '../calls/call.js';
import { type Counting, type Draft, purposeOf, RequestBuilder } from '../calls/request.js';
import type { KeyQueues } from '../order/key-queues.js';
import type { Steps } from '../order/place.js';

/** Something that holds values in this process, which a write outdates. */
interface Outdated {
  forget(key: Key): void;
}

/** The parts of a client that requests need. */
interface RequestParts {
  readonly settings: CallDefaults;
  readonly queues: KeyQueues;
  readonly near: Outdated | undefined;
  readonly resolver: { forCall(): Decoder };
}

export class Requests {
  readonly #queues: KeyQueues;
  readonly #settings: CallDefaults;
  readonly #resolver: RequestParts['resolver'];
  readonly #near: Outdated | undefined;
  /** The reads and loads of getOrSet. */
  readonly #flights: Outdated;
  readonly #prefix: string;
  /** The requests belong to a call that runs alone on its key. */
  readonly #areSteps: boolean;
  readonly #builder = new RequestBuilder();

  constructor({ settings, queues, near, resolver }: RequestParts, flights: Outdated, prefix: string, areSteps = false) {
    this.#areSteps = areSteps;
    this.#queues = queues;
    this.#settings = settings;
    this.#resolver = resolver;
    this.#near = near;
    this.#flights = flights;
    this.#prefix = prefix;
  }

  #begin(opcode: number, key: Key, resultKind: ResultKind, deadlineMs: number): Draft {
    const fullKey = this.#prefix === '' ? key : joinKeys(this.#prefix, key);
    const draft = this.#builder.begin(opcode, fullKey, resultKind, deadlineMs);
    draft.isUnordered = this.#areSteps;
    draft.bulk = this.#queues.bulk;
    return draft;
  }

  read(key: Key, flags: number, resultKind: ResultKind, options: (ReadOptions & Counting) | undefined): Draft {
    checkKey(key);
    const names = resultKind === ResultKind.ENTRY ? ENTRY_OPTIONS : GET_OPTIONS;
    const draft = this.#begin(Opcode.GET, key, resultKind, deadlineOf(options, this.#settings.deadlineMs, names));
    // The reads among the steps decide on a write, so they need the leader.
    draft.mayHedge = !this.#areSteps;
    draft.encoding = purposeOf(resultKind, options);
    draft.decoder = this.#resolver.forCall();
    draft.flags = flags | readFlags(options?.read, this.#settings.readFlags);
    return draft;
  }

  write(opcode: number, key: Key, options: WriteOptions | undefined, names?: object): Draft {
    checkKey(key);
    const draft = this.#begin(opcode, key, ResultKind.DONE, deadlineOf(options, this.#settings.deadlineMs, names));
    draft.flags = ackFlags(options?.ack, this.#settings.ackFlags);
    if (options !== undefined && MUST_LAST in options && options[MUST_LAST]) draft.marks = Mark.MUST_LAST;
    if (options?.local !== undefined) draft.flags |= localFlag(opcode, options.local);
    this.#flights.forget(draft.key);
    return draft;
  }

  /** Sends a feature's request as a call of the app. Its key is whole. */
  sendDrafted(draft: Draft, options: CallOptions | undefined): Promise<unknown> {
    draft.bulk = this.#queues.bulk ?? draft.bulk;
    draft.mayHedge = draft.opcode === Opcode.GET;
    if (draft.mayHedge) draft.decoder = this.#resolver.forCall();
    return this.send(draft, options);
  }

  send<T>(draft: Draft, options: CallOptions | undefined, steps?: Steps): Promise<T> {
    const signal = options?.signal;
    if (signal?.aborted) throw abortError(signal);
    const { key } = draft;
    const wrote = draft.opcode !== Opcode.GET;
    const near = wrote ? this.#near : undefined;
    near?.forget(key);
    const sent = this.#queues.send(draft, signal, steps) as Promise<T>;
    // A read during a delayed write may have kept the old value.
    const ended = near === undefined ? sent : sent.finally(() => near.forget(key));
    if (signal === undefined) return ended;
    return resultOf(ended, signal, wrote ? backgroundOf(options, this.#settings) : undefined, wrote);
  }

  /** Runs a write of several requests, alone on its key. On a busy key, `draft` is sent instead. */
  runAlone<T>(draft: Draft, { signal }: CallOptions, run: (deadlineMs: number) => Promise<T>): Promise<T> {
    if (signal?.aborted) throw abortError(signal);
    this.#near?.forget(draft.key);
    // Once it has begun, its requests heed the signal, and know whether they may have been applied.
    const waited = new Promise<{ result: Promise<T>; isSent?: boolean }>((resolve, reject) => {
      const begin = (deadlineMs: number): Promise<T> => {
        resolve({ result });
        return run(deadlineMs);
      };
      const onSent = (): void => resolve({ result, isSent: true });
      const result = this.#queues.send(draft, signal, { run: begin, onSent }) as Promise<T>;
      result.then(() => resolve({ result }), reject);
    });
    if (signal === undefined) return waited.then(({ result }) => result);
    return abortable(waited, signal).then(({ result, isSent }) => (isSent ? abortable(result, signal, true) : result));
  }
}
