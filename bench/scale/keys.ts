/**
 * The data sets of the suite: numbered keys, plain or in hash tags, each with a value that names its key's number.
 * Keys and values are written straight into frames, since making 20 million strings takes longer than the nodes' work.
 */
import { buildSlotTable, slotOf } from '../../src/ring/index.js';

const DIGITS = 8;
const ZERO = 0x30;
const PADDING = '.';

export interface KeySetOptions {
  readonly count: number;
  /** 0: plain keys. */
  readonly tags: number;
  /** At least DIGITS. */
  readonly valueBytes: number;
}

export class KeySet {
  readonly count: number;
  readonly valueBytes: number;
  readonly keyBytesMax: number;
  /** The slot of each key. */
  readonly slots: Uint16Array;
  readonly #prefixes: readonly string[];

  constructor({ count, tags, valueBytes }: KeySetOptions) {
    this.count = count;
    this.valueBytes = valueBytes;
    const first = firstMovingTenant();
    this.#prefixes = tags === 0 ? ['user:'] : Array.from({ length: tags }, (_, tag) => tagOf(first + tag));
    this.keyBytesMax = Math.max(...this.#prefixes.map(({ length }) => length)) + DIGITS;
    this.slots = new Uint16Array(count);
    const key = Buffer.alloc(this.keyBytesMax);
    // A plain key fills the buffer, and the bytes behind a hash tag do not count.
    for (let number = 0; number < count; number++) {
      this.writeKey(number, key, 0);
      this.slots[number] = slotOf(key);
    }
  }

  key(number: number): string {
    return this.#prefixOf(number) + digitsOf(number);
  }

  value(number: number): string {
    return digitsOf(number).padEnd(this.valueBytes, PADDING);
  }

  /** Returns the position behind the key. */
  writeKey(number: number, bytes: Buffer, at: number): number {
    const prefix = this.#prefixOf(number);
    for (let index = 0; index < prefix.length; index++) bytes[at + index] = prefix.charCodeAt(index);
    return writeDigits(number, bytes, at + prefix.length);
  }

  /** Returns the position behind the value. */
  writeValue(number: number, bytes: Buffer, at: number): number {
    const end = at + this.valueBytes;
    for (let index = writeDigits(number, bytes, at); index < end; index++) bytes[index] = PADDING.charCodeAt(0);
    return end;
  }

  /** Whether these bytes have the length and the number of the key's value. */
  isValue(number: number, bytes: Buffer, at: number, end: number): boolean {
    if (end - at !== this.valueBytes) return false;
    let found = 0;
    for (let index = at; index < at + DIGITS; index++) found = found * 10 + (bytes[index] as number) - ZERO;
    return found === number;
  }

  #prefixOf(number: number): string {
    return this.#prefixes[number % this.#prefixes.length] as string;
  }
}

const tagOf = (tenant: number): string => `{tenant${tenant}}:`;
const digitsOf = (number: number): string => String(number).padStart(DIGITS, '0');

function writeDigits(number: number, bytes: Buffer, at: number): number {
  for (let index = DIGITS - 1, rest = number; index >= 0; index--, rest = (rest / 10) | 0) {
    bytes[at + index] = ZERO + (rest % 10);
  }
  return at + DIGITS;
}

/** A tenant whose slot c leads and a replicates, so that every step moves it even if it is the only one. */
function firstMovingTenant(): number {
  const members = [...'abc'].map((name) => ({ name, zone: 'default', weight: 1 }));
  const table = buildSlotTable(members, 2);
  const holder = (slot: number, rank: number) => table.members[table.rows[slot * table.rf + rank] as number];
  for (let tenant = 0; ; tenant++) {
    const slot = slotOf(tagOf(tenant));
    if (holder(slot, 0) === 'c' && holder(slot, 1) === 'a') return tenant;
  }
}
