/**
 * One connection to one node: socket, hello, and the bytes in both directions. It connects, greets, serves, and is lost
 * once; its link then makes another.
 */

import type { Socket } from 'node:net';
import { backoffMs, Opcode, type ResponseFrame, Role, readResponse, reasonOf, Status } from '../../protocol/index.js';
import { endpointOf } from '../base/address.js';
import { steadyTimeout } from '../base/clock.js';
import { HengeError, type HengeErrorCode } from '../base/errors.js';
import { clearTimeout, freeNodeTicks, performance, queueMicrotask } from '../base/timers.js';
import { bindingOf } from './binding.js';
import { HELLO_ID, type Introduction, introduce, type Welcome } from './credentials.js';
import { FrameReader, type FrameSink } from './frame-reader.js';
import type { ConnectionSettings } from './options.js';
import { refusalOf } from './required-features.js';
import { tlsFailureOf } from './secure.js';

/**
 * The last steps of a handshake. They may yield requests with the id HELLO_ID, and get their responses. They return why
 * the node is the wrong one, as an error or as the words behind its address; undefined if it is the right one.
 */
export type Identification = Generator<Buffer, HengeError | string | undefined, ResponseFrame>;

export interface ConnectionEvents {
  /** Checks who has responded to the hello, before any call is sent. */
  identify(welcome: Welcome, address: string): Identification;
  /** The node has responded to the hello. Later frames go to the returned sink. */
  greeted(welcome: Welcome, connection: Connection): FrameSink;
  /** The connection is gone. Called exactly once, never from within `write`. */
  lost(error: HengeError, connection: Connection): void;
  /** The kernel has taken everything that was written. */
  written?(): void;
  received?(bytes: number): void;
}

/** Longest response to the hello. Later frames may be as long as that response says. */
const HELLO_RESPONSE_BYTES_MAX = 4_096;
/** Time for each round trip of the handshake. A node that needs longer counts as unreachable. */
const GREETING_MS_MAX = 2_000;
/** The same once the node has responded, so that its work is not wasted. By then it closes the connection itself. */
const BEGUN_MS_MAX = 6_000;
/**
 * The wait for TLS grows while a node accepts connections and leaves them waiting. Unlike a pause between attempts,
 * that keeps the client's place in the queue, and ends at once if the node responds or is restarted.
 */
const TLS_WAIT = { firstMs: GREETING_MS_MAX, msMax: 8_000 };
/** A forwarder refuses these requests of a handshake because of their target, not because of this client. */
const FOR_TARGET: readonly number[] = [Opcode.FORWARD, Opcode.CLOCK];
/** After this long without traffic, the kernel checks whether the peer still exists. */
const KEEP_ALIVE_MS = 15_000;
const OPCODE_AT = 4;
const NO_BYTES = Buffer.alloc(0);

export class Connection implements FrameSink {
  readonly #socket: Socket;
  readonly #reader = new FrameReader(this, HELLO_RESPONSE_BYTES_MAX);
  #greetingTimer: NodeJS.Timeout | undefined;
  readonly #introduction: Generator<Buffer, Welcome | undefined, ResponseFrame>;
  /** Undefined until the handshake has succeeded. */
  welcome: Welcome | undefined;
  /** A node has responded, and refused this client. */
  isRefused = false;
  isLost = false;
  /** TLS confirms a write only at the end of the event loop's iteration. */
  readonly #writesAtOnce: boolean;
  /** The opcode of the handshake's latest request. */
  #asked = 0;
  #stepAt = 0;
  #stage: 'dialled' | 'accepted' | 'begun' = 'dialled';
  /** How long each request of the handshake took. */
  readonly roundTripsMs: number[] = [];

  /** `patience`: how often the wait for TLS is doubled. */
  constructor(
    readonly address: string,
    { name, dial, credentials }: Pick<ConnectionSettings, 'name' | 'dial' | 'credentials'>,
    private events: ConnectionEvents,
    patience = 0,
  ) {
    // The socket calls this before the first read, and after each one.
    const buffer = (): Buffer => this.#reader.space();
    freeNodeTicks();
    const { socket, isSecure } = dial({ ...endpointOf(address), onread: { buffer, callback: this.#receive } });
    // Unref: an idle client must not keep the process alive. While calls are open, the timer of their deadlines does.
    this.#socket = socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS).unref();
    this.#writesAtOnce = !isSecure && socket.writableLength === 0;
    const binding = () => bindingOf(socket, isSecure);
    this.#introduction = this.#handshake({ role: Role.CLIENT, name, credentials, binding });
    this.#socket.once('connect', () => {
      this.#stage = 'accepted';
      if (isSecure) this.#beginStep(backoffMs(patience, TLS_WAIT));
    });
    this.#socket.once(isSecure ? 'secureConnect' : 'connect', () => {
      if (isSecure) this.#stage = 'begun';
      this.#introduce();
    });
    // Responses that have arrived count, even if the socket ends before they are handled.
    for (const event of ['error', 'end', 'close']) this.#socket.once(event, this.readRest);
    // A closed socket may still report an error. `close` ignores it, since the reason is already known.
    this.#socket.on('error', (cause) => {
      // Until TCP has connected, no failure is one of TLS, whatever the error looks like.
      const speaksTls = isSecure && this.#stage !== 'dialled';
      const tlsFailure = speaksTls ? tlsFailureOf(cause) : undefined;
      const code = tlsFailure === undefined ? 'CONNECTION_LOST' : 'PROTOCOL';
      this.close(`connection to ${address} failed: ${tlsFailure ?? reasonOf(cause)}`, code, cause);
    });
    // 'end' comes some event-loop iterations before 'close', and a node that has closed its end reads nothing more.
    for (const event of ['end', 'close'])
      this.#socket.once(event, () => this.close(`${address} closed the connection`));
    this.#beginStep(GREETING_MS_MAX);
  }

  /** How long the handshake has waited for its present step. */
  get stepMs(): number {
    return Math.floor(performance.now() - this.#stepAt);
  }

  /** The node has responded in the handshake, and not long ago. */
  get isAdvancing(): boolean {
    return this.#stage === 'begun' && this.stepMs < GREETING_MS_MAX;
  }

  /** The node has accepted the connection, and has let the handshake wait for most of its time. */
  get isKeptWaiting(): boolean {
    return this.#stage !== 'dialled' && this.stepMs > GREETING_MS_MAX / 2;
  }

  #beginStep(msMax: number): void {
    if (this.isLost) return;
    this.#stepAt = performance.now();
    clearTimeout(this.#greetingTimer);
    const giveUp = (): void => this.close(`${this.address} did not answer the hello in time`);
    this.#greetingTimer = steadyTimeout(giveUp, msMax).unref();
  }

  /** Gives a greeted connection to another owner, which is told of the greeting at once. */
  handOver(events: ConnectionEvents): void {
    this.events = events;
    this.#reader.sink = events.greeted(this.welcome as Welcome, this);
  }

  /** Hot path, once a tick: one call into the socket, with one callback for the life of the connection. */
  write(parts: readonly Buffer[]): void {
    freeNodeTicks();
    const last = parts.length - 1;
    if (last === 0 && this.#writesAtOnce) {
      // A callback costs a tick of its own, so it is asked for only if the kernel has not taken everything.
      this.#socket.write(parts[0] as Buffer);
      if (this.#socket.writableLength === 0) this.#onWritten();
      else this.#socket.write(NO_BYTES, this.#onWritten);
      return;
    }
    if (last > 0) this.#socket.cork();
    for (let i = 0; i < last; i++) this.#socket.write(parts[i] as Buffer);
    this.#socket.write(parts[last] as Buffer, this.#onWritten);
    if (last > 0) this.#socket.uncork();
  }

  readonly #onWritten = (error?: Error | null): void => {
    if (!error && !this.isLost) this.events.written?.();
  };

  /** Handles the responses of the handshake. Later frames go to the sink that `greeted` returns. */
  takeFrame(bytes: Buffer, _view: DataView, at: number): boolean {
    const response = readResponse(bytes, at);
    if (response.id !== HELLO_ID) return false;
    if (response.status !== Status.OK && !FOR_TARGET.includes(this.#asked)) {
      const sentence = response.value.toString() || `status ${response.status}`;
      const code = response.status === Status.BUSY ? 'BUSY' : 'PROTOCOL';
      this.isRefused = true;
      this.close(`${this.address} refused the hello: ${sentence}`, code);
      return true;
    }
    this.#stage = 'begun';
    this.roundTripsMs.push(this.stepMs);
    this.#introduce(response);
    return true;
  }

  #introduce(...response: [] | [ResponseFrame]): void {
    const { value, done } = this.#introduction.next(...response);
    if (!done) {
      this.#asked = value.readUInt8(OPCODE_AT);
      this.#beginStep(this.#stage === 'begun' && !FOR_TARGET.includes(this.#asked) ? BEGUN_MS_MAX : GREETING_MS_MAX);
      this.#socket.write(value);
    } else if (value !== undefined) {
      clearTimeout(this.#greetingTimer);
      this.welcome = value;
      this.#reader.sink = this.events.greeted(value, this);
    }
  }

  /** Returns undefined if it has closed the connection. */
  *#handshake(self: Introduction): Generator<Buffer, Welcome | undefined, ResponseFrame> {
    const welcome = yield* introduce(self);
    if (typeof welcome === 'string') {
      this.close(`${this.address} cannot be trusted: ${welcome}`, 'PROTOCOL');
      return undefined;
    }
    this.#reader.frameBytesMax = welcome.frameBytesMax;
    const mismatch = refusalOf(welcome, this.address) ?? (yield* this.events.identify(welcome, this.address));
    if (mismatch === undefined) return welcome;
    if (mismatch instanceof HengeError) this.close(mismatch.message, mismatch.code);
    else this.close(`${this.address} ${mismatch}`, 'UNREACHABLE');
    return undefined;
  }

  /** True keeps the socket reading. */
  readonly #receive = (count: number): true => {
    if (this.isLost) return true;
    this.events.received?.(count);
    this.#read(count);
    if (this.#reader.hasRest) this.#reader.sink.putOff?.(this.readRest);
    return true;
  };

  /** Handles the responses that were read, and put off to the end of the event-loop iteration. */
  readonly readRest = (): void => {
    if (!this.isLost) this.#read(undefined);
  };

  /** Reads so many new bytes, or else the frames that were put off. */
  #read(count: number | undefined): void {
    let isUnderstood = false;
    try {
      isUnderstood = count === undefined ? this.#reader.readRest() : this.#reader.read(count);
    } catch (cause) {
      const why = cause instanceof Error ? `: ${cause.message}` : '';
      this.close(`${this.address} sent a frame that cannot be read${why}`, 'PROTOCOL', cause);
    }
    if (!isUnderstood)
      this.close(`${this.address} broke the protocol; perhaps it is not a node's data port`, 'PROTOCOL');
  }

  /** Also discards what the kernel has yet to deliver. An old write could otherwise arrive after newer ones. */
  abort(reason: string): void {
    try {
      this.#socket.resetAndDestroy();
    } catch {
      // Node resets only plain TCP. Any other socket is reset by the kernel when the node next sends on it.
    }
    this.close(reason);
  }

  close(reason: string, code: HengeErrorCode = 'CONNECTION_LOST', cause?: unknown): void {
    if (this.isLost) return;
    this.isLost = true;
    clearTimeout(this.#greetingTimer);
    this.#socket.destroy();
    queueMicrotask(() => this.events.lost(new HengeError(code, reason, { cause }), this));
  }
}
