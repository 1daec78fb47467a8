/** The planted bugs of channels (mutations.ts), in the bytes that a simulated worker sends. */
import { GAP_BYTES, readResponse } from '../../../src/protocol/index.js';
import { framesOf, opcodeOf } from '../../support/frames.js';
import type { Mutations } from './mutations.js';
import type { Socket } from './parts.js';

/** The numbers of native/protocol/peer/feed.h. */
const Type = { ADD: 1, SYNC: 3, MESSAGE: 5, BYE: 10 } as const;
const TOPIC_KIND_AT = 5;
const PUBLISHER = 4;
const REDIS_MESSAGE = /\*3\r\n\$7\r\nmessage\r\n(\$\d+\r\n\S+\r\n){2}/g;

export class ChannelBugs {
  /** The topics that each feed will be told only after the SYNC that should confirm them. */
  readonly #held = new Map<Socket, Buffer[]>();

  constructor(private readonly mutations: Mutations) {}

  sent(socket: Socket, bytes: Buffer): Buffer {
    const { mutations } = this;
    if (socket.kind === 'feed') return Buffer.concat(this.#onFeed(socket, framesOf(bytes)));
    if (socket.kind === 'redis' && mutations.has('messageRepeated'))
      return Buffer.from(bytes.toString('latin1').replace(REDIS_MESSAGE, '$&$&'), 'latin1');
    if (!socket.guest.isGreeted || !mutations.has('gapSwallowed')) return bytes;
    return Buffer.concat(framesOf(bytes).filter((frame) => !isGap(frame)));
  }

  #onFeed(socket: Socket, frames: Buffer[]): Buffer[] {
    const { mutations } = this;
    if (mutations.has('byeForgotten')) return frames.filter((frame) => opcodeOf(frame) !== Type.BYE);
    if (mutations.has('messagesSwapped'))
      return frames.every((frame) => opcodeOf(frame) === Type.MESSAGE) ? frames.reverse() : frames;
    if (!mutations.has('confirmedEarly')) return frames;
    const held = this.#held.get(socket) ?? [];
    const isWaiting = frames.some((frame) => isSubscription(frame) || opcodeOf(frame) === Type.SYNC);
    this.#held.set(socket, isWaiting ? [...held, ...frames.filter(isSubscription)] : []);
    return isWaiting ? frames.filter((frame) => !isSubscription(frame)) : [...held, ...frames];
  }
}

const isSubscription = (frame: Buffer): boolean => opcodeOf(frame) === Type.ADD && frame[TOPIC_KIND_AT] !== PUBLISHER;

function isGap(frame: Buffer): boolean {
  const { id, extras } = readResponse(frame, 0);
  return id === 0 && extras.length === GAP_BYTES;
}
