/**
 * The ITEMS frame that a stream is filling. All its batches use the same memory, and the walk writes its records
 * straight into it: a Buffer for each would keep the garbage collector busier than the walk.
 */
import { epochFrame } from './peer-frames.js';

/** A frame begins with the number of bytes that follow this field. */
const LENGTH_BYTES = 4;

export class ItemBatch {
  /** Grows with the records, so a stream without items has only the frame's head. */
  #frame: Buffer;
  readonly #headBytes: number;
  #bytes = 0;
  #items = 0;

  constructor(epoch: number) {
    this.#frame = epochFrame('ITEMS', epoch, new Uint8Array());
    this.#headBytes = this.#frame.length;
  }

  /** Bytes of the records, without the head of the frame. */
  get bytes(): number {
    return this.#bytes;
  }

  get items(): number {
    return this.#items;
  }

  /** The memory behind the records, where add() will put the next ones. */
  get free(): Buffer {
    return this.#frame.subarray(this.#headBytes + this.#bytes);
  }

  /** Records that were written to `free` stay where they are. */
  add(records: Buffer, items: number): void {
    const at = this.#headBytes + this.#bytes;
    if (at + records.length > this.#frame.length) {
      const larger = Buffer.allocUnsafe(Math.max(at + records.length, 2 * at));
      this.#frame.copy(larger, 0, 0, at);
      this.#frame = larger;
    }
    if (records.buffer !== this.#frame.buffer || records.byteOffset !== this.#frame.byteOffset + at)
      this.#frame.set(records, at);
    this.#bytes += records.length;
    this.#items += items;
  }

  /** Returns the frame and begins the next batch, which overwrites it. */
  take(): Buffer {
    const frame = this.#frame.subarray(0, this.#headBytes + this.#bytes);
    frame.writeUInt32LE(frame.length - LENGTH_BYTES, 0);
    this.clear();
    return frame;
  }

  clear(): void {
    this.#bytes = 0;
    this.#items = 0;
  }
}
