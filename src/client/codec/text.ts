/**
 * Converts between strings and UTF-8. The results are always those of `toString('utf8')` and `Buffer.from`; long text
 * gets them by the way that is fastest in the runtime. Microseconds for a page of 35 KB beyond ASCII:
 *
 *                      decoding                                encoding, with counting the bytes
 *   Node 20 and 22     V8 90 to 230, through UTF-16 25 to 50   V8 60 to 70, through UTF-16 15
 *   Node 24.14         Node 10 to 25                           V8 80 to 130, through UTF-16 15
 *   Deno               Buffer 35 to 70, TextDecoder 15 to 35   Buffer 60 to 100; `transcode` is slower
 *   Bun                Buffer 10 to 15                         Buffer 3 to 7
 *
 * V8 converts character by character from the first one beyond ASCII, and Node's `transcode` converts between UTF-8
 * and UTF-16 with vector instructions. It refuses invalid bytes and lone surrogates, which then take the usual way.
 *
 * A decoded string is flat, lies in V8's heap, and has one byte a character if it can: it is as cheap to use as any.
 */

import buffer from 'node:buffer';
import { MessageChannel, type MessagePort } from 'node:worker_threads';

/** From this size on, another way saves more than its further calls into the runtime cost. */
export const LONG_BYTES_MIN = 1_024;
export const LONG_LENGTH_MIN = 2_048;
/**
 * Longer text is converted in pieces. That bounds the scratch memory, and keeps a piece below the million characters
 * from which Node makes external strings, whose memory only a full garbage collection frees.
 */
export const PIECE_LENGTH_MAX = 1_000_000;
const SCRATCH_BYTES_MAX = 2 * PIECE_LENGTH_MAX;
/** Freeing takes about 2 µs. Smaller buffers add up slowly enough for the usual collections. */
const FREED_BYTES_MIN = 16_384;
/** V8 is fast up to the first byte beyond ASCII. If at most this share follows, as with a footer's ©, it wins. */
const TAIL_SHARE = 1 / 8;
/** V8 knows at once that a string with one byte a character has no match. */
const BEYOND_LATIN1 = /[^\0-\xff]/;

export interface Runtime {
  readonly versions: Readonly<Record<string, string | undefined>>;
  /** A Node without ICU has none. */
  readonly transcode: typeof buffer.transcode | undefined;
}

export class TextCodec {
  readonly #transcode: Runtime['transcode'];
  readonly #decoder: InstanceType<typeof TextDecoder> | undefined;
  readonly #decodesSlowly: boolean;
  readonly #encodesLatin1Slowly: boolean;
  /** A piece as UTF-16, and then as UTF-8. */
  #scratch = Buffer.alloc(0);
  #closedPort: MessagePort | undefined;

  constructor({ versions, transcode }: Runtime) {
    const isNode = versions.bun === undefined && versions.deno === undefined;
    const [major = 0, minor = 0] = isNode ? (versions.node ?? '').split('.').map(Number) : [];
    const isFrom = (fromMajor: number, fromMinor: number): boolean =>
      major > fromMajor || (major === fromMajor && minor >= fromMinor);
    // `transcode` has vector instructions in 20.20 and from 22.8 on. From 24.14 and 25.5, `toString` has them too.
    this.#transcode = major === 20 || isFrom(22, 8) ? transcode : undefined;
    this.#decodesSlowly = isNode && !(major === 24 ? isFrom(24, 14) : isFrom(25, 5));
    this.#encodesLatin1Slowly = !isFrom(22, 9);
    this.#decoder = versions.deno === undefined ? undefined : new TextDecoder('utf-8', { ignoreBOM: true });
  }

  /** The text in the bytes [from, to). Hot path: a short text allocates only its string, and looks up no encoding. */
  decode(bytes: Buffer, from: number, to: number): string {
    if (to - from < LONG_BYTES_MIN) return to === from ? '' : bytes.toString(undefined, from, to);
    if (this.#decoder !== undefined) return this.#decoder.decode(bytes.subarray(from, to));
    if (!this.#decodesSlowly) return bytes.toString('utf8', from, to);
    return to - from > PIECE_LENGTH_MAX ? this.#decodePieces(bytes, from, to) : this.#decodePiece(bytes, from, to);
  }

  /** The UTF-8 of a text. The bytes may be reused for the next text: copy them at once. */
  encode(text: string): Buffer {
    return this.encodeIfFaster(text) ?? Buffer.from(text);
  }

  /** Like `encode`, but undefined if it is faster to write the text straight to its place than to copy these bytes. */
  encodeIfFaster(text: string): Buffer | undefined {
    if (text.length < LONG_LENGTH_MIN || this.#transcode === undefined) return undefined;
    const bytes = this.#encodeLong(text);
    if (bytes === undefined || bytes.length > this.#scratch.length) return bytes;
    const copy = this.#scratch.subarray(0, bytes.copy(this.#scratch));
    this.#free(bytes);
    return copy;
  }

  #encodeLong(text: string): Buffer | undefined {
    const isSlow = BEYOND_LATIN1.test(text) || (this.#encodesLatin1Slowly && Buffer.byteLength(text) > text.length);
    if (!isSlow) return undefined;
    if (text.length <= PIECE_LENGTH_MAX) return this.#encodePiece(text);
    const pieces: Buffer[] = [];
    for (let at = 0, end = 0; at < text.length; at = end) {
      end = Math.min(at + PIECE_LENGTH_MAX, text.length);
      if (end < text.length && isHighSurrogate(text.charCodeAt(end - 1))) end--;
      const piece = text.slice(at, end);
      pieces.push(this.#encodePiece(piece) ?? Buffer.from(piece));
    }
    return Buffer.concat(pieces);
  }

  #decodePieces(bytes: Buffer, from: number, to: number): string {
    const whole = bytes.subarray(from, to);
    // Only valid text is sure to have a character's first byte nearby, at which it can be cut.
    if (buffer.isAscii(whole) || !buffer.isUtf8(whole)) return whole.toString();
    const pieces: string[] = [];
    for (let at = from, end = from; at < to; at = end) {
      end = Math.min(at + PIECE_LENGTH_MAX, to);
      while (end < to && isContinuation(bytes[end] as number)) end--;
      pieces.push(this.#decodePiece(bytes, at, end));
    }
    // Unlike +, this makes a flat string.
    return pieces.join('');
  }

  #decodePiece(bytes: Buffer, from: number, to: number): string {
    const piece = bytes.subarray(from, to);
    if (buffer.isAscii(piece)) return piece.toString('latin1');
    const isTailOnly = buffer.isAscii(piece.subarray(0, piece.length * (1 - TAIL_SHARE)));
    const units = isTailOnly || !buffer.isUtf8(piece) ? undefined : this.#convert(piece, 'utf8', 'utf16le');
    if (units === undefined) return piece.toString();
    const text = units.toString('utf16le');
    this.#free(units);
    return text;
  }

  #encodePiece(text: string): Buffer | undefined {
    if (this.#scratch.length < Math.min(3 * text.length, SCRATCH_BYTES_MAX)) {
      this.#scratch = Buffer.allocUnsafeSlow(Math.min(6 * text.length, SCRATCH_BYTES_MAX));
    }
    return this.#convert(this.#scratch.subarray(0, this.#scratch.write(text, 'utf16le')), 'utf16le', 'utf8');
  }

  #convert(source: Buffer, from: buffer.TranscodeEncoding, to: buffer.TranscodeEncoding): Buffer | undefined {
    try {
      return this.#transcode?.(source, from, to);
    } catch {
      // A lone surrogate: the caller takes the usual way, which replaces it.
      return undefined;
    }
  }

  /**
   * Frees a result of `transcode` at once. Left to V8, each 64 MB of them would start a full garbage collection, whose
   * cost grows with the app's heap. Node 20 has no `ArrayBuffer#transfer`, but a closed port drops what it is sent.
   */
  #free(bytes: Buffer): void {
    if (bytes.length < FREED_BYTES_MIN || bytes.length !== bytes.buffer.byteLength) return;
    if (this.#closedPort === undefined) {
      this.#closedPort = new MessageChannel().port1;
      this.#closedPort.close();
    }
    this.#closedPort.postMessage(undefined, [bytes.buffer as ArrayBuffer]);
  }
}

const isContinuation = (byte: number): boolean => (byte & 0xc0) === 0x80;
const isHighSurrogate = (unit: number): boolean => (unit & 0xfc00) === 0xd800;

/** The conversions of this runtime. */
export const utf8 = new TextCodec({ versions: process.versions, transcode: buffer.transcode });
