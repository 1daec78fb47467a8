/**
 * A client's subscriptions, by channel and by prefix. Subscriptions to the same one share a topic, and a node knows
 * only the topics. A node sends each message once, and this file finds all subscriptions that it matches.
 */

import { ListenKind } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import type { Classes } from '../codec/classes.js';
import { decodeValue } from '../codec/codec.js';
import { type Inbox, Shared } from './subscription.js';

export interface Topic {
  /** One of ListenKind. */
  readonly kind: number;
  /** The bytes of the channel or prefix, as latin1. */
  readonly name: string;
  /** Empty once the topic has ended. */
  readonly inboxes: Set<Inbox>;
  /** 'lost': it stood, and is owed a gap when it stands again. Only a topic that stands gets messages. */
  state: 'new' | 'standing' | 'lost';
}

/** A message in a buffer: the channel is in [channelAt, valueAt), and the value in [valueAt, end). */
export interface Message {
  bytes: Buffer;
  encoding: number;
  channelAt: number;
  valueAt: number;
  end: number;
}

export interface TopicEvents {
  listen(topic: Topic): void;
  unlisten(topic: Topic): void;
}

export class Topics {
  readonly shared = new Shared();
  readonly #channels = new Map<string, Topic>();
  readonly #prefixes = new Map<string, Topic>();
  /** Number of prefixes of each length. A message costs one lookup for each length. */
  readonly #lengths = new Map<number, number>();
  /** A signal gets one listener, because adding one takes longer the more it has. */
  readonly #bySignal = new Map<AbortSignal, { readonly inboxes: Set<Inbox>; readonly abort: () => void }>();

  constructor(
    private readonly classes: Classes | undefined,
    private readonly events: TopicEvents,
  ) {}

  get count(): number {
    return this.#channels.size + this.#prefixes.size;
  }

  get all(): Topic[] {
    return [...this.#channels.values(), ...this.#prefixes.values()];
  }

  add(inbox: Inbox, kind: number, name: string, signal: AbortSignal | undefined): void {
    const known = this.#mapOf(kind).get(name);
    const topic: Topic = known ?? { kind, name, inboxes: new Set(), state: 'new' };
    topic.inboxes.add(inbox);
    this.shared.subscriptions++;
    if (signal !== undefined) this.#tie(inbox, signal);
    inbox.onEnd = () => {
      if (signal !== undefined) this.#untie(inbox, signal);
      this.#remove(inbox, topic);
    };
    if (topic.state === 'standing') inbox.stand();
    if (known !== undefined) return;
    this.#mapOf(kind).set(name, topic);
    this.#countLength(topic, 1);
    this.events.listen(topic);
  }

  /** The cluster has confirmed the topic. */
  stand(topic: Topic): void {
    const wasLost = topic.state === 'lost';
    topic.state = 'standing';
    for (const inbox of topic.inboxes) {
      if (wasLost && inbox.hasStood) inbox.gap();
      inbox.stand();
    }
  }

  /** No topic stands any more. The gap comes only when it stands again, so a reload on that gap misses nothing. */
  lose(): void {
    for (const topic of this.all) if (topic.state === 'standing') topic.state = 'lost';
  }

  /** Messages may be missing, although the topics stand. */
  gap(): void {
    for (const { state, inboxes } of this.all) if (state === 'standing') for (const inbox of inboxes) inbox.gap();
  }

  end(topic: Topic, error: HengeError | undefined): void {
    for (const inbox of topic.inboxes) inbox.end(error);
  }

  close(): void {
    for (const topic of this.all) this.end(topic, undefined);
    this.shared.close();
  }

  /** Returns the number of matching topics. Hot path: allocates the channel's name, and each subscription's event. */
  deliver(message: Message): number {
    const name = message.bytes.toString('latin1', message.channelAt, message.valueAt);
    let count = this.#deliverTo(this.#channels.get(name), message);
    if (this.#lengths.size === 0) return count;
    for (const length of this.#lengths.keys()) {
      if (length <= name.length) count += this.#deliverTo(this.#prefixes.get(name.slice(0, length)), message);
    }
    return count;
  }

  #deliverTo(topic: Topic | undefined, { bytes, encoding, channelAt, valueAt, end }: Message): number {
    if (topic?.state !== 'standing') return 0;
    let value: unknown;
    for (const inbox of topic.inboxes) {
      const channel = inbox.channel ?? bytes.toString('utf8', channelAt + inbox.skipped, valueAt);
      try {
        // Each subscription gets an object of its own, which it may change.
        if (typeof value !== 'string') value = decodeValue(encoding, bytes, valueAt, end, this.classes);
        inbox.give({ kind: 'message', channel, value }, end - channelAt);
      } catch (cause) {
        const why = `a message on the channel ${JSON.stringify(channel)} cannot be decoded`;
        inbox.give({ kind: 'gap', error: new HengeError('CORRUPT_VALUE', why, { cause }) }, end - channelAt);
      }
    }
    return 1;
  }

  #remove(inbox: Inbox, topic: Topic): void {
    topic.inboxes.delete(inbox);
    this.shared.subscriptions--;
    if (topic.inboxes.size > 0) return;
    this.#mapOf(topic.kind).delete(topic.name);
    this.#countLength(topic, -1);
    this.events.unlisten(topic);
  }

  #mapOf(kind: number): Map<string, Topic> {
    return kind === ListenKind.PREFIX ? this.#prefixes : this.#channels;
  }

  #countLength({ kind, name }: Topic, by: number): void {
    if (kind !== ListenKind.PREFIX) return;
    const count = (this.#lengths.get(name.length) ?? 0) + by;
    if (count === 0) this.#lengths.delete(name.length);
    else this.#lengths.set(name.length, count);
  }

  #tie(inbox: Inbox, signal: AbortSignal): void {
    if (this.#bySignal.get(signal)?.inboxes.add(inbox)) return;
    const inboxes = new Set([inbox]);
    const abort = (): void => {
      for (const one of inboxes) one.close();
    };
    this.#bySignal.set(signal, { inboxes, abort });
    signal.addEventListener('abort', abort);
  }

  #untie(inbox: Inbox, signal: AbortSignal): void {
    const tied = this.#bySignal.get(signal);
    if (!tied?.inboxes.delete(inbox) || tied.inboxes.size > 0) return;
    this.#bySignal.delete(signal);
    signal.removeEventListener('abort', tied.abort);
  }
}
