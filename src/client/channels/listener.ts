/**
 * Keeps a client's topics registered at one node, and passes on its messages. After a lost line, each topic gets a gap
 * when it stands again. When the node is about to leave, the listener moves without one:
 *
 *   old line  ── messages ───────────────────── barrier ──▶ response ┤
 *   new line      LISTEN to all ──▶ confirmed ──┘                    ├─ held messages, then live ones ──▶
 *                                   messages are held ───────────────┘
 *
 * A message that the new line lacks was published before the barrier, so the old line has brought it. Messages that
 * both bring are dropped the second time (origins.ts). If any step is in doubt, the move ends with a gap.
 */

import {
  GAP_BYTES,
  MESSAGE_BYTES,
  RESPONSE_HEADER_BYTES,
  type ResponseFrame,
  readResponse,
  Status,
} from '../../protocol/index.js';
import type { HengeError } from '../base/errors.js';
import { ENCODING_AT, EXTRAS_LENGTH_AT } from '../connection/frame-reader.js';
import { type Cluster, Dialer } from './dialer.js';
import type { Line } from './line.js';
import { Origins } from './origins.js';
import { refusalOf } from './refusals.js';
import { isInDoubt, Registration } from './registration.js';
import type { Message, Topic, Topics } from './topics.js';

interface Move {
  readonly to: Registration;
  /** Topics from before the move that the new node has yet to confirm. */
  readonly unconfirmed: Set<Topic>;
  /** The frames that the new line has pushed. */
  readonly held: Buffer[];
  heldBytes: number;
  isWhole: boolean;
}

const SILENCE_MS_MAX = 3_000;
/** A move that has to hold more ends with a gap. */
const HELD_BYTES_MAX = 32 * 1_048_576;
/** About what the Buffer of a held frame takes besides its bytes. */
const HELD_FRAME_BYTES = 96;
/** Offset in the extras of a message. */
const CHANNEL_LENGTH_AT = 16;

export class Listener {
  readonly #dialer: Dialer;
  /** Outlives every line: the next node may be late, and bring messages that a lost line has brought. */
  readonly #origins = new Origins();
  #current: Registration | undefined;
  #move: Move | undefined;
  readonly #message: Message = { bytes: Buffer.alloc(0), encoding: 0, channelAt: 0, valueAt: 0, end: 0 };

  constructor(
    cluster: Cluster,
    private readonly topics: Topics,
  ) {
    this.#dialer = new Dialer(cluster, {
      wants: () => this.#wants(),
      found: (line) => this.#found(line),
    });
  }

  /** During a move only the new line hears of a new topic, so that the move has a fixed set to wait for. */
  listen(topic: Topic): void {
    (this.#move?.to ?? this.#current)?.update(topic);
    if (this.topics.count === 1) this.look();
  }

  unlisten(topic: Topic): void {
    this.#current?.update(topic);
    this.#move?.to.update(topic);
    this.#tickOff(topic);
  }

  look(): void {
    this.#dialer.look();
  }

  close(): void {
    this.#dialer.close();
    this.#current?.line.close();
    this.#move?.to.line.close();
    this.#current = undefined;
    this.#move = undefined;
  }

  #wants(): 'none' | 'any' | 'better' {
    if (this.#move !== undefined || this.topics.count === 0) return 'none';
    if (this.#current === undefined) return 'any';
    return this.#dialer.isLeaving(this.#current.line) ? 'better' : 'none';
  }

  #found(line: Line): void {
    const to: Registration = new Registration(line, (topic, response) => this.#onResponse(to, topic, response));
    line.owner = {
      take: (id, bytes, view, at, end) => {
        if (id !== 0) return to.take(readResponse(bytes, at));
        return to === this.#current ? this.#pushed(bytes, view, at, end) : this.#hold(bytes.subarray(at, end));
      },
      received: () => this.topics.shared.reads++,
      silenceMsMax: () => SILENCE_MS_MAX,
      beat: () => this.look(),
      lost: (error) => this.#lost(to, error),
    };
    const { all } = this.topics;
    for (const topic of all) to.update(topic);
    if (this.#current === undefined) this.#current = to;
    else this.#move = { to, unconfirmed: new Set(all), held: [], heldBytes: 0, isWhole: true };
  }

  #onResponse(from: Registration, topic: Topic, response: ResponseFrame): void {
    const { status } = response;
    const move = from === this.#current ? undefined : this.#move;
    const isElsewhereBetter = status === Status.NOT_READY || (status === Status.BUSY && move !== undefined);
    if (isElsewhereBetter) from.line.fail('takes no subscriptions');
    else if (status !== Status.OK) this.topics.end(topic, refusalOf(response));
    else if (move === undefined) this.topics.stand(topic);
    else {
      move.isWhole &&= !isInDoubt(response);
      this.#tickOff(topic);
    }
  }

  /** The move need not wait for this topic any more. */
  #tickOff(topic: Topic): void {
    const move = this.#move;
    if (!move?.unconfirmed.delete(topic) || move.unconfirmed.size > 0) return;
    this.#current?.barrier((isWhole) => {
      if (this.#move === move) this.#finish(move, isWhole && move.isWhole);
    });
  }

  #hold(frame: Buffer): boolean {
    const move = this.#move;
    if (move === undefined) return true;
    move.held.push(Buffer.from(frame));
    move.heldBytes += frame.length + HELD_FRAME_BYTES;
    if (move.heldBytes > HELD_BYTES_MAX) this.#finish(move, false);
    return true;
  }

  #finish({ to, held }: Move, isWhole: boolean): void {
    this.#current?.line.close();
    this.#current = to;
    this.#move = undefined;
    if (!isWhole) this.topics.lose();
    for (const topic of to.confirmed) this.topics.stand(topic);
    for (const frame of held) {
      const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
      if (this.#pushed(frame, view, 0, frame.length)) continue;
      to.line.fail('broke the protocol');
      return;
    }
  }

  #lost(lost: Registration, error: HengeError): void {
    if (lost !== this.#current) {
      this.#move = undefined;
      for (const topic of this.topics.all) if (topic.state !== 'standing') this.#current?.update(topic);
    } else if (this.#move !== undefined) {
      this.#finish(this.#move, false);
    } else {
      this.#current = undefined;
      this.topics.lose();
    }
    this.#dialer.shun(lost.line, error);
  }

  /** Hot path: reads the frame in place. False: it is invalid. */
  #pushed(bytes: Buffer, view: DataView, at: number, end: number): boolean {
    const extrasBytes = bytes[at + EXTRAS_LENGTH_AT] as number;
    if (extrasBytes === GAP_BYTES) this.topics.gap();
    if (extrasBytes !== MESSAGE_BYTES) return true;
    const extrasAt = at + RESPONSE_HEADER_BYTES;
    const message = this.#message;
    message.channelAt = extrasAt + MESSAGE_BYTES;
    if (message.channelAt > end) return false;
    message.valueAt = message.channelAt + view.getUint16(extrasAt + CHANNEL_LENGTH_AT, true);
    if (message.valueAt > end) return false;
    message.bytes = bytes;
    message.encoding = bytes[at + ENCODING_AT] as number;
    message.end = end;
    if (this.#origins.isNew(view, extrasAt)) this.topics.deliver(message);
    return true;
  }
}
