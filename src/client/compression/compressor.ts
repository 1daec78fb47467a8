/**
 * Compresses the values of requests on their way to the request router. A large value is compressed in Node's thread
 * pool.
 */

import { Encoding, Opcode } from '../../protocol/index.js';
import { type Draft, heldBytesOf } from '../calls/request.js';
import { type Encoded, innerOf } from '../codec/codec.js';
import {
  COMPRESSED_AT_ONCE_BYTES_MAX,
  type Compression,
  compress,
  compressInPool,
  isTooLarge,
} from '../codec/compression.js';
import type { Encoder } from '../order/held-calls.js';

export class Compressor implements Encoder {
  #bytesInPool = 0;

  /** While more than `bytesMax` are in the pool, values are compressed at once, which slows their writer down. */
  constructor(
    private readonly compression: Compression,
    private readonly bytesMax: number,
  ) {}

  /** The value of a SET must be bytes, or an integer. */
  tryEncode(draft: Draft): boolean {
    const plain = this.#compressible(draft);
    if (plain === undefined) return true;
    if (plain.length > COMPRESSED_AT_ONCE_BYTES_MAX && this.#bytesInPool <= this.bytesMax) return false;
    this.#replace(draft, compress(plain, this.compression.method));
    return true;
  }

  async encodeLater(draft: Draft): Promise<void> {
    const bytes = heldBytesOf(draft);
    this.#bytesInPool += bytes;
    try {
      this.#replace(draft, await compressInPool(contentOf(draft).bytes, this.compression.method));
    } catch {
      // zlib found no memory. The value is as valid without compression.
    } finally {
      this.#bytesInPool -= bytes;
    }
  }

  /** The bytes to compress, if any. */
  #compressible(draft: Draft): Uint8Array | undefined {
    if (draft.opcode !== Opcode.SET || typeof draft.value !== 'object') return undefined;
    const { encoding, bytes } = contentOf(draft);
    if (bytes.length < this.compression.bytesMin || encoding === Encoding.CHUNKED) return undefined;
    // No client would decompress a larger value. Nodes refuse it as it is.
    const isLeft = encoding === Encoding.INTEGER || encoding === Encoding.BIGINT || isTooLarge(encoding, bytes);
    return isLeft ? undefined : bytes;
  }

  /** Puts the compressed bytes into the draft, if they are fewer. */
  #replace(draft: Draft, packed: Buffer): void {
    const inner = contentOf(draft);
    if (packed.length >= inner.bytes.length) return;
    const encoding = inner.encoding | (this.compression.method === 'brotli' ? Encoding.BROTLI : Encoding.DEFLATE);
    const whole = draft.value as Uint8Array;
    if (inner.bytes !== whole) {
      const before = whole.subarray(0, whole.length - inner.bytes.length - 1);
      draft.value = Buffer.concat([before, Uint8Array.of(encoding), packed]);
    } else {
      draft.encoding = encoding;
      draft.value = packed;
    }
  }
}

const contentOf = ({ encoding, value }: Draft): Encoded => innerOf({ encoding, bytes: value as Uint8Array });
