/**
 * Numbers keys in the order in which they first come. It keeps a 64-bit hash in place of each key, in a table with
 * linear probing, so a key takes about 20 bytes whatever its length. Among ten million keys, two share a hash in one
 * of 370,000 traces, and then count as one key.
 */
const LOAD_FACTOR_MAX = 0.75;

export class KeyNumbers {
  size = 0;
  /** A key's number plus 1, or 0 for a free slot. */
  #slots = new Uint32Array(1_024);
  /** Two words for each key. */
  #hashes = new Uint32Array(2 * LOAD_FACTOR_MAX * this.#slots.length);

  numberOf(key: string): number {
    let low = 0x811c_9dc5;
    let high = key.length;
    for (let at = 0; at < key.length; at++) {
      low = mixed(low ^ key.charCodeAt(at));
      high = mixed(high + low);
      low = (low + high) >>> 0;
    }
    const slot = this.#slotOf(low, high);
    const found = this.#slots[slot] as number;
    if (found > 0) return found - 1;
    this.#hashes[2 * this.size] = low;
    this.#hashes[2 * this.size + 1] = high;
    this.#slots[slot] = ++this.size;
    if (2 * this.size === this.#hashes.length) this.#grow();
    return this.size - 1;
  }

  #slotOf(low: number, high: number): number {
    const mask = this.#slots.length - 1;
    for (let slot = low & mask; ; slot = (slot + 1) & mask) {
      const at = 2 * ((this.#slots[slot] as number) - 1);
      if (at < 0 || (this.#hashes[at] === low && this.#hashes[at + 1] === high)) return slot;
    }
  }

  #grow(): void {
    const hashes = doubled(this.#hashes);
    this.#hashes = hashes;
    this.#slots = new Uint32Array(2 * this.#slots.length);
    for (let number = 0; number < this.size; number++)
      this.#slots[this.#slotOf(hashes[2 * number] as number, hashes[2 * number + 1] as number)] = number + 1;
  }
}

/** The finalizer of MurmurHash3. */
function mixed(word: number): number {
  const first = Math.imul(word ^ (word >>> 16), 0x85eb_ca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2_ae35);
  return (second ^ (second >>> 16)) >>> 0;
}

export function doubled<Numbers extends Uint8Array | Uint32Array | Float64Array>(numbers: Numbers): Numbers {
  const longer = new (numbers.constructor as new (length: number) => Numbers)(2 * numbers.length);
  longer.set(numbers);
  return longer;
}
