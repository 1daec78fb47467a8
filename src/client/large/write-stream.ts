/** `setStream`: cuts a source into chunks, and reads it no faster than the nodes take them. */

import { Encoding } from '../../protocol/index.js';
import { abortable, abortError } from '../base/abort.js';
import { type AppShare, awaitApp } from '../base/app-share.js';
import { shown } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';
import type { Encoded } from '../codec/codec.js';
import type { Job } from './chunks.js';
import type { LargeValues } from './large-values.js';
import { checkSize } from './settings.js';
import { CHUNK_BYTES_MAX, Upload, unapplied } from './upload.js';

/** Bytes in pieces: a stream of Node or of the web, or a generator. Strings are stored as UTF-8. */
export type ByteSource = AsyncIterable<Uint8Array | string> | ReadableStream<Uint8Array>;

export interface StreamWrite extends Job {
  readonly isProtected: boolean;
  readonly signal: AbortSignal | undefined;
  /** Writes the key, with the caller's options. */
  readonly store: (value: Encoded) => Promise<unknown>;
}

/** Resolves as `store` does. A source that is not read to its end is cancelled. */
export async function writeStream(
  large: LargeValues,
  source: ByteSource,
  begin: () => Promise<StreamWrite>,
  share?: AppShare,
): Promise<unknown> {
  const pieces = new Pieces(source, share);
  let upload: Upload | undefined;
  let write: StreamWrite;
  try {
    write = await begin();
    const { signal } = write;
    const chunkBytes = Math.min(await large.valueBytesMax(write.deadlineMs), CHUNK_BYTES_MAX);
    let chunk = await pieces.take(chunkBytes, signal);
    // Half a chunk leaves room for tags.
    if (chunk.length <= chunkBytes / 2) {
      checkSize(chunk.length, chunkBytes, large.settings);
      return await write.store({ encoding: Encoding.BYTES, bytes: chunk });
    }
    const shape = { chunkBytes, encoding: Encoding.BYTES, freshUntil: Number.POSITIVE_INFINITY };
    upload = new Upload(large.chunks, write, shape, write.isProtected ? 'always' : 'guard');
    for (; chunk.length > 0; chunk = await pieces.take(chunkBytes, signal)) {
      checkSize(upload.head.bytes + chunk.length, chunkBytes, large.settings);
      await upload.add(chunk);
    }
    if (signal?.aborted) throw abortError(signal);
  } catch (error) {
    pieces.cancel(error);
    if (upload === undefined) throw error;
    await upload.end();
    throw unapplied(error);
  }
  return large.offer(upload, write.store);
}

/** Takes any number of bytes from a source, whatever the sizes of its pieces. */
class Pieces {
  readonly #next: () => Promise<{ done?: boolean | undefined; value?: unknown }>;
  readonly #cancel: (reason: unknown) => unknown;
  #rest: Uint8Array = new Uint8Array();
  #isDone = false;

  constructor(
    source: ByteSource,
    private readonly share: AppShare | undefined,
  ) {
    if (typeof (source as Partial<ReadableStream>)?.getReader === 'function') {
      const reader = (source as ReadableStream).getReader();
      this.#next = () => reader.read();
      this.#cancel = (reason) => reader.cancel(reason);
    } else if (typeof (source as Partial<AsyncIterable<unknown>>)?.[Symbol.asyncIterator] === 'function') {
      const iterator = (source as AsyncIterable<unknown>)[Symbol.asyncIterator]();
      // The iterator of a Node stream hears its errors only from the first read on, and the nodes may not be known yet.
      (source as { on?: (event: string, listener: () => void) => void }).on?.('error', () => undefined);
      this.#next = async () => iterator.next();
      // An iterator returns only after the read that is under way, which may never end.
      this.#cancel = () => (source as { destroy?: () => unknown }).destroy?.() ?? iterator.return?.();
    } else {
      throw wrongArgument(`setStream takes a stream or an async iterable of bytes, not ${shown(source)}`);
    }
  }

  /** A copy of the next bytes; fewer only at the end of the source. */
  async take(bytes: number, signal: AbortSignal | undefined): Promise<Buffer> {
    const chunk = Buffer.allocUnsafe(this.#isDone ? 0 : bytes);
    let at = 0;
    while (at < bytes && !this.#isDone) {
      if (signal?.aborted) throw abortError(signal);
      if (this.#rest.length === 0) this.#rest = await this.#read(signal);
      const part = this.#rest.subarray(0, bytes - at);
      chunk.set(part, at);
      at += part.length;
      this.#rest = this.#rest.subarray(part.length);
    }
    return chunk.subarray(0, at);
  }

  cancel(reason: unknown): void {
    if (this.#isDone) return;
    // The caller gets the error that ended the write, not one of the source's cleanup.
    Promise.try(this.#cancel, reason).catch(() => undefined);
  }

  async #read(signal: AbortSignal | undefined): Promise<Uint8Array> {
    const next = () => (signal === undefined ? this.#next() : abortable(this.#next(), signal));
    const { done, value } = await (this.share === undefined ? next() : awaitApp(this.share, next));
    this.#isDone = done === true;
    if (this.#isDone) return new Uint8Array();
    if (typeof value === 'string') return Buffer.from(value);
    if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
    throw wrongArgument(`the source of setStream must yield bytes or strings, not ${shown(value)}`);
  }
}
