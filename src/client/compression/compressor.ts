/**
 * Compresses the values of requests on their way to the fleet. A large value is compressed in Node's thread pool.
 * Meanwhile later requests for its key wait here, reads too, so that a node gets them in the order of the calls.
 */

import { Encoding, Opcode } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { copyOfDraft, type Draft } from '../calls/call.js';
import { idOf } from '../calls/key-order.js';
import { type Encoded, FRESHNESS_BYTES } from '../codec/codec.js';
import {
  COMPRESSED_AT_ONCE_BYTES_MAX,
  type Compression,
  compress,
  compressInPool,
  isTooLarge,
} from '../codec/compression.js';
import { envelopeBytesOf } from '../tags/envelope.js';

/** Roughly the memory of a waiting request besides its value. */
const REQUEST_BYTES = 1_024;

/** The part of the fleet that takes requests. */
interface Target {
  issue(draft: Draft): Promise<unknown>;
  checkOpen(): void;
  goOn<T>(step: () => T): T;
}

export class Compressor {
  /** Requests that have not been passed on yet. */
  waiting = 0;
  #waitingBytes = 0;
  /** By key: resolves when the key's last waiting request has been passed on. */
  readonly #queues = new Map<string, Promise<void>>();

  /** While more than `bytesMax` wait, values are compressed at once, which slows their writer down. */
  constructor(
    private readonly fleet: Target,
    private readonly compression: Compression,
    private readonly bytesMax: number,
    private readonly next: Pick<Target, 'issue'> = fleet,
  ) {}

  /** The value of a SET must be bytes, or an integer. @throws HengeError as Fleet.issue does; QUEUE_FULL, CLOSED */
  issue(draft: Draft): Promise<unknown> {
    const plain = this.#compressible(draft);
    if (plain !== undefined) {
      const isLarge = plain.length > COMPRESSED_AT_ONCE_BYTES_MAX;
      if (isLarge && this.#waitingBytes <= this.bytesMax) return this.#hold(draft, true);
      this.#replace(draft, compress(plain, this.compression.method));
    }
    return this.waiting > 0 && this.#queues.has(idOf(draft.key)) ? this.#hold(draft, false) : this.next.issue(draft);
  }

  /** Resolves when the requests that are waiting now have been passed on. */
  async passedOn(): Promise<void> {
    await Promise.all(this.#queues.values());
  }

  /** The bytes to compress, if any. */
  #compressible(draft: Draft): Uint8Array | undefined {
    if (draft.opcode !== Opcode.SET || typeof draft.value !== 'object') return undefined;
    const { encoding, bytes } = innerOf(draft);
    if (bytes.length < this.compression.bytesMin || encoding === Encoding.CHUNKED) return undefined;
    // No client would decompress a larger value. Nodes refuse it as it is.
    const isLeft = encoding === Encoding.INTEGER || encoding === Encoding.BIGINT || isTooLarge(encoding, bytes);
    return isLeft ? undefined : bytes;
  }

  /** Puts the compressed bytes into the draft, if they are fewer. */
  #replace(draft: Draft, packed: Buffer): void {
    const inner = innerOf(draft);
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

  #hold(reused: Draft, compresses: boolean): Promise<unknown> {
    this.fleet.checkOpen();
    if (!compresses && this.#waitingBytes > 2 * this.bytesMax) {
      throw new HengeError('QUEUE_FULL', `${this.#waitingBytes} bytes wait for compression; nothing was sent`);
    }
    const draft = copyOfDraft(reused);
    const id = idOf(draft.key);
    const bytes = REQUEST_BYTES + (typeof draft.value === 'object' ? draft.value.length : String(draft.value).length);
    const ready = Promise.all([this.#queues.get(id), compresses ? this.#compressInPool(draft) : undefined]);
    const answer = ready.then(() => this.fleet.goOn(() => this.next.issue(draft)));
    // Callbacks of a promise run in order, so this one runs after the request has been issued.
    const queue = ready.then(() => {
      this.waiting--;
      this.#waitingBytes -= bytes;
      if (this.#queues.get(id) === queue) this.#queues.delete(id);
    });
    this.#queues.set(id, queue);
    this.waiting++;
    this.#waitingBytes += bytes;
    return answer;
  }

  async #compressInPool(draft: Draft): Promise<void> {
    try {
      this.#replace(draft, await compressInPool(innerOf(draft).bytes, this.compression.method));
    } catch {
      // zlib found no memory. The value is as valid without compression.
    }
  }
}

/** The draft's value, without the tags and the time before it. Each of those ends with the encoding of what follows. */
function innerOf({ encoding, value }: Pick<Draft, 'encoding' | 'value'>): Encoded {
  const bytes = value as Buffer;
  if (encoding !== Encoding.FRESH_UNTIL && encoding !== Encoding.TAGGED) return { encoding, bytes };
  const at = encoding === Encoding.TAGGED ? envelopeBytesOf(bytes) : FRESHNESS_BYTES;
  return innerOf({ encoding: bytes[at - 1] as number, value: bytes.subarray(at) });
}
