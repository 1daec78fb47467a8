/**
 * Cuts the bytes of a connection into frames. The socket reads into `space()`, right behind what has arrived of an
 * incomplete frame, so frames are passed on in place.
 *
 *   buffer  ▒▒▒▒▒▒░░░░░░░░░░░░     what is left of the last read, then the space for the next one
 *
 * A large value that the sink claims is read into a Buffer of its own instead, which the sink then keeps. Apart from
 * that one, memory grows with the bytes that have arrived, never with the length that a header states.
 */

import { RESPONSE_HEADER_BYTES } from '../../protocol/index.js';

/** Offsets in a response. */
export const STATUS_AT = 4;
export const HINTS_AT = 5;
export const ENCODING_AT = 6;
export const EXTRAS_LENGTH_AT = 7;
export const ID_AT = 8;

const LENGTH_BYTES = 4;
const BUFFER_BYTES_MIN = 64 * 1_024;
/** While reads fill the buffer, it doubles up to this size. Beyond it, it grows only for a frame that does not fit. */
const BUSY_BYTES_MAX = 1_024 * 1_024;
/** If less of a value is missing, a read of its own would cost more than the copy. */
const CLAIMED_BYTES_MIN = 64 * 1_024;
/** The most that is allocated on a header's word. Longer values go through the buffer. */
export const CLAIMED_BYTES_MAX = 4 * 1_024 * 1_024;

/** Gets a complete value in place of its frame, and may keep it. False: as for `takeFrame`. */
export type ValueSink = (value: Buffer) => boolean;

export interface FrameSink {
  /** Whether a frame above the node's limit may be the response to an open OPERATE. */
  awaitsReport?(bytes: number): boolean;
  /** Handles the frame in bytes [at, end). False: the frame is invalid, so nothing after it can be read either. */
  takeFrame(bytes: Buffer, view: DataView, at: number, end: number): boolean;
  /** How many of the complete frames to pass on in this read. The others wait for `readRest`. */
  framesAtOnce?(arrived: number, bytes: number): number;
  /** Must call `readRest` before this iteration of the event loop ends. */
  putOff?(readRest: () => void): void;
  /** Sees the header of a large, incomplete frame. Undefined: the whole frame is to come by `takeFrame`. */
  claimValue?(header: DataView): ValueSink | undefined;
}

export class FrameReader {
  #bytes = Buffer.allocUnsafeSlow(BUFFER_BYTES_MIN);
  #view = viewOf(this.#bytes);
  #claimed: { readonly value: Buffer; readonly take: ValueSink } | undefined;
  /** Where the first frame begins that was not passed on. */
  #start = 0;
  /** Bytes in the claimed value, or else in the buffer. */
  #filled = 0;
  /** The sink has put off some frames of the last read. */
  hasRest = false;

  constructor(
    public sink: FrameSink,
    public frameBytesMax: number,
  ) {}

  /** Where the next bytes must go. Never empty. */
  space(): Buffer {
    const target = this.#claimed?.value ?? this.#bytes;
    return this.#filled === 0 ? target : target.subarray(this.#filled);
  }

  /**
   * Takes the first `count` bytes of `space()`. False: the peer broke the protocol, and the connection must be closed.
   *
   * Hot path: no allocation, and no copy but that of what is left to the start of the buffer.
   */
  read(count: number): boolean {
    this.#filled += count;
    if (this.#claimed !== undefined) {
      const { value, take } = this.#claimed;
      if (this.#filled < value.length) return true;
      this.#claimed = undefined;
      this.#filled = 0;
      return take(value);
    }
    const arrived = this.#countFrames();
    const atOnce = this.sink.framesAtOnce?.(arrived, this.#filled - this.#start) ?? arrived;
    this.hasRest = false;
    if (!this.#takeFrames(atOnce < arrived ? atOnce : Number.POSITIVE_INFINITY)) return false;
    this.hasRest = atOnce < arrived;
    if (this.hasRest || !this.#claim()) this.#compact();
    return true;
  }

  /** Passes on the frames that the sink has put off, unless a later read has. Leaves `space()` as it is. */
  readRest(): boolean {
    if (!this.hasRest) return true;
    this.hasRest = false;
    return this.#takeFrames(Number.POSITIVE_INFINITY);
  }

  #countFrames(): number {
    const view = this.#view;
    const to = this.#filled;
    let count = 0;
    for (let at = this.#start; to - at >= LENGTH_BYTES; count++) {
      at += LENGTH_BYTES + view.getUint32(at, true);
      if (at > to) break;
    }
    return count;
  }

  #takeFrames(countMax: number): boolean {
    const bytes = this.#bytes;
    const view = this.#view;
    const to = this.#filled;
    for (let count = 0; count < countMax && to - this.#start >= LENGTH_BYTES; count++) {
      const at = this.#start;
      const rest = view.getUint32(at, true);
      if (rest < RESPONSE_HEADER_BYTES - LENGTH_BYTES) return false;
      if (rest > this.frameBytesMax && !this.sink.awaitsReport?.(rest)) return false;
      const end = at + LENGTH_BYTES + rest;
      if (end > to) break;
      this.#start = end;
      if (!this.sink.takeFrame(bytes, view, at, end)) return false;
    }
    return true;
  }

  /** Offers the value of the incomplete frame to the sink. True: the sink has claimed it. */
  #claim(): boolean {
    const at = this.#start;
    const to = this.#filled;
    if (to - at < RESPONSE_HEADER_BYTES) return false;
    const end = at + LENGTH_BYTES + this.#view.getUint32(at, true);
    const valueAt = at + RESPONSE_HEADER_BYTES + this.#view.getUint8(at + EXTRAS_LENGTH_AT);
    if (valueAt > to || end - to < CLAIMED_BYTES_MIN || end - valueAt > CLAIMED_BYTES_MAX) return false;
    const take = this.sink.claimValue?.(viewOf(this.#bytes.subarray(at, valueAt)));
    if (take === undefined) return false;
    const value = Buffer.allocUnsafeSlow(end - valueAt);
    this.#start = 0;
    this.#filled = this.#bytes.copy(value, 0, valueAt, to);
    this.#claimed = { value, take };
    return true;
  }

  /** Moves what is left to the start of the buffer, or of a larger one if the read has filled it. */
  #compact(): void {
    const bytes = this.#bytes;
    const from = this.#start;
    const to = this.#filled;
    this.#start = 0;
    this.#filled = to - from;
    if (to === bytes.length && (to < BUSY_BYTES_MAX || from === 0)) {
      this.#bytes = Buffer.allocUnsafeSlow(2 * to);
      this.#view = viewOf(this.#bytes);
      bytes.copy(this.#bytes, 0, from, to);
    } else if (from > 0 && from < to) {
      bytes.copyWithin(0, from, to);
    }
  }
}

const viewOf = (bytes: Buffer): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
