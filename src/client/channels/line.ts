/**
 * A connection that only channels use. It is never forwarded: whichever node responds serves it. A quiet node is asked
 * for a sign of life, so that a frozen node or a half-open connection is noticed, and no idle timeout ends the line.
 */

import { Hint } from '../../protocol/index.js';
import type { HengeError } from '../base/errors.js';
import { clearInterval, setInterval } from '../base/timers.js';
import type { Connection } from '../connection/connection.js';
import { HELLO_ID, type Welcome } from '../connection/credentials.js';
import { NOOP_FRAME } from '../connection/forwarders.js';
import { EXTRAS_LENGTH_AT, type FrameSink, HINTS_AT, ID_AT } from '../connection/frame-reader.js';

/** The user of a line. */
export interface LineOwner {
  /** Takes a response, or a pushed message or gap (id 0). False: the frame is invalid. */
  take(id: number, bytes: Buffer, view: DataView, at: number, end: number): boolean;
  /** Bytes have arrived. Their frames follow. */
  received?(): void;
  /** How long the node may send nothing before it counts as dead. */
  silenceMsMax(): number;
  /** Called a few times a second. */
  beat(): void;
  /** Called once, unless the owner has closed the line. `isDismissed`: outstanding requests did not run. */
  lost(error: HengeError, isDismissed: boolean): void;
}

/** Time is counted in beats, so a pause of this process does not count against the node. */
const BEAT_MS = 250;
const ASK_AFTER_MS = 500;
const ID_MAX = 2 ** 30;

export class Line implements FrameSink {
  /** Set by whoever gets the line, before any frame arrives. */
  owner: LineOwner | undefined;
  ageMs = 0;
  #quietMs = 0;
  #id = HELLO_ID;
  #isDismissed = false;
  readonly #timer = setInterval(() => this.#beat(), BEAT_MS).unref();

  constructor(
    private readonly connection: Connection,
    readonly welcome: Welcome,
  ) {}

  /** False: nothing can be sent any more, although the owner may not have been told yet. */
  get isOpen(): boolean {
    return !this.connection.isLost;
  }

  nextId(): number {
    this.#id = this.#id < ID_MAX ? this.#id + 1 : HELLO_ID + 1;
    return this.#id;
  }

  /** Copies the frames. */
  write(frames: readonly Buffer[]): void {
    if (frames.length > 0 && this.isOpen) this.connection.write([Buffer.concat(frames)]);
  }

  /** Ends the line. The owner hears of it as of any other loss. */
  fail(reason: string): void {
    this.connection.close(`${this.connection.address} ${reason}`);
  }

  /** Ends the line without telling the owner. */
  close(): void {
    this.owner = undefined;
    this.fail('is not needed any more');
  }

  received(): void {
    this.#quietMs = 0;
    this.owner?.received?.();
  }

  lost(error: HengeError): void {
    clearInterval(this.#timer);
    this.owner?.lost(error, this.#isDismissed);
  }

  takeFrame(bytes: Buffer, view: DataView, at: number, end: number): boolean {
    const id = view.getInt32(at + ID_AT, true);
    if (id === HELLO_ID || this.owner === undefined || !this.isOpen) return true;
    if (id !== 0 || bytes[at + EXTRAS_LENGTH_AT] !== 0) return this.owner.take(id, bytes, view, at, end);
    // The client's links get the topology too, so only a farewell matters here.
    if (((bytes[at + HINTS_AT] as number) & Hint.FAREWELL) !== 0) {
      this.#isDismissed = true;
      this.fail('has ended');
    }
    return true;
  }

  #beat(): void {
    this.ageMs += BEAT_MS;
    this.#quietMs += BEAT_MS;
    if (this.#quietMs === ASK_AFTER_MS) this.write([NOOP_FRAME]);
    if (this.#quietMs > (this.owner?.silenceMsMax() ?? 0)) this.fail('has fallen silent');
    else this.owner?.beat();
  }
}
