/**
 * Reads MessagePack, plain or with records and bundles (writer.ts). The bytes may be hostile: time and memory stay
 * proportional to their number, and no part can refer to another. No code of the app runs here.
 *
 * Hot path: it reads in place, and allocates little besides the value.
 */

import { youngArray } from '../../base/young.js';
import { decodeText } from '../text.js';
import { extensionOf, taggedOf } from './extensions.js';
import { Extension, RECORD_KEYS_MAX, Token } from './format.js';
import { Shape, ShapeCache } from './shapes.js';
import { shortTextOf } from './text.js';

const NO_BYTES: Buffer = Buffer.alloc(0);

class Reader {
  #bytes = NO_BYTES;
  #at = 0;
  #end = 0;
  /** Items that arrays may still claim. Each takes a byte, so nested arrays cannot all claim the rest of the value. */
  #itemsLeft = 0;
  readonly #cache = new ShapeCache();
  #shapes: (Shape | undefined)[] = [];
  /** The last shape with each id. Values that are read in a row tend to have the same ones. */
  readonly #recent: (Shape | undefined)[] = [];
  /** The end of the current bundle; 0 if there is none. */
  #bundleEnd = 0;
  #ascii = '';
  #asciiAt = 0;
  #unicode = '';
  #unicodeAt = 0;

  unpack(bytes: Buffer, from: number, to: number): unknown {
    this.#bytes = bytes;
    this.#at = from;
    this.#end = to;
    this.#itemsLeft = to - from;
    try {
      const value = this.read();
      if (Math.max(this.#at, this.#bundleEnd) !== to) throw new RangeError('bytes follow the value');
      return value;
    } finally {
      this.#bytes = NO_BYTES;
      if (this.#shapes.length > 0) this.#shapes = [];
      this.#bundleEnd = 0;
      this.#ascii = '';
      this.#unicode = '';
    }
  }

  read(): unknown {
    const token = this.#byte();
    if (token === Token.BUNDLED) return this.#bundled();
    if (token < Token.RECORD) return token;
    if (token < Token.FIXMAP) {
      const shape = this.#shapes[token - Token.RECORD];
      return shape === undefined ? token : shape.make(this);
    }
    if (token < Token.FIXARRAY) return this.#map(token - Token.FIXMAP);
    if (token < Token.FIXSTR) return this.#array(token - Token.FIXARRAY);
    if (token < Token.NIL) return shortTextOf(this.#bytes, this.#take(token - Token.FIXSTR), this.#at);
    return this.#other(token);
  }

  /** The cases are literals, which V8 turns into a jump table. */
  #other(token: number): unknown {
    const bytes = this.#bytes;
    switch (token) {
      case 0xc0:
        return null;
      case 0xc2:
        return false;
      case 0xc3:
        return true;
      case 0xc4:
      case 0xc5:
      case 0xc6:
        return Buffer.from(bytes.subarray(this.#take(this.#size(token - Token.BIN8)), this.#at));
      case 0xc7:
      case 0xc8:
      case 0xc9:
        return this.#extension(this.#size(token - Token.EXT8));
      case 0xca:
        return bytes.readFloatBE(this.#take(4));
      case 0xcb:
        return bytes.readDoubleBE(this.#take(8));
      case 0xcc:
      case 0xcd:
      case 0xce:
        return this.#size(token - Token.UINT8);
      case 0xcf:
        return bytes.readBigUInt64BE(this.#take(8));
      case 0xd0:
        return bytes.readInt8(this.#take(1));
      case 0xd1:
        return bytes.readInt16BE(this.#take(2));
      case 0xd2:
        return bytes.readInt32BE(this.#take(4));
      case 0xd3:
        return bytes.readBigInt64BE(this.#take(8));
      case 0xd4:
      case 0xd5:
      case 0xd6:
      case 0xd7:
      case 0xd8:
        return this.#extension(1 << (token - Token.FIXEXT1));
      case 0xd9:
      case 0xda:
      case 0xdb:
        return decodeText(bytes, this.#take(this.#size(token - Token.STR8)), this.#at);
      case 0xdc:
      case 0xdd:
        return this.#array(this.#size(token - Token.ARRAY16 + 1));
      case 0xde:
      case 0xdf:
        return this.#map(this.#size(token - Token.MAP16 + 1));
      default:
        return token - 0x100;
    }
  }

  #array(length: number): unknown[] {
    this.#itemsLeft -= length;
    if (this.#itemsLeft < 0) throw truncated();
    const items = youngArray<unknown>(length);
    for (let i = 0; i < length; i++) items[i] = this.read();
    return items;
  }

  #map(size: number): object {
    // An object without a prototype starts as a hash table, and adding a key searches no prototype for a setter.
    const isLarge = size > RECORD_KEYS_MAX;
    const object: Record<string, unknown> = isLarge ? Object.create(null) : {};
    for (let i = 0; i < size; i++) object[keyOf(this.read())] = this.read();
    return isLarge ? Object.setPrototypeOf(object, Object.prototype) : object;
  }

  #bundled(): string {
    const length = this.read();
    if (typeof length !== 'number' || this.#bundleEnd === 0) throw new TypeError('a string is in no bundle');
    if (length > 0) {
      this.#asciiAt += length;
      if (this.#asciiAt > this.#ascii.length) throw truncated();
      return this.#ascii.slice(this.#asciiAt - length, this.#asciiAt);
    }
    this.#unicodeAt -= length;
    if (this.#unicodeAt > this.#unicode.length) throw truncated();
    return this.#unicode.slice(this.#unicodeAt + length, this.#unicodeAt);
  }

  #extension(length: number): unknown {
    const type = this.#byte();
    const from = this.#take(length);
    if (type === Extension.RECORD && length === 1) return this.#define((this.#bytes[from] as number) & 0x3f);
    if (type === Extension.BUNDLE && length >= 4) {
      this.#openBundle(from + this.#bytes.readUInt32BE(from));
      return this.read();
    }
    const isTag = type === Extension.SET || type === Extension.ERROR || type === Extension.REGEXP;
    return isTag ? taggedOf(type, this.read()) : extensionOf(type, this.#bytes, from, this.#at);
  }

  #openBundle(bundleAt: number): void {
    // Otherwise a small value could have one long string decoded again and again.
    if (bundleAt < this.#bundleEnd) throw new RangeError('bundles overlap');
    const at = this.#at;
    this.#at = bundleAt;
    this.#unicode = decodeText(this.#bytes, this.#skipString(), this.#at);
    this.#ascii = decodeText(this.#bytes, this.#skipString(), this.#at);
    this.#unicodeAt = 0;
    this.#asciiAt = 0;
    this.#bundleEnd = this.#at;
    this.#at = at;
  }

  /** Reads a record that defines its shape. */
  #define(id: number): object {
    const recent = this.#recent[id];
    const end = recent?.endOfDefinition(this.#bytes, this.#at, this.#end);
    if (end) this.#at = end;
    const shape = end ? (recent as Shape) : this.#readShape();
    if (shape.definition !== undefined) this.#recent[id] = shape;
    this.#shapes[id] = shape;
    return shape.make(this);
  }

  #readShape(): Shape {
    const from = this.#at;
    const isInline = this.#skipInlineKeys();
    const known = isInline ? this.#cache.find(this.#bytes, from, this.#at) : undefined;
    if (known !== undefined) return known;
    this.#at = from;
    const keys = (this.read() as unknown[]).map(keyOf);
    if (!Array.isArray(keys)) throw new TypeError('a record has no keys');
    return isInline ? this.#cache.add(keys, this.#bytes.subarray(from, this.#at)) : new Shape(keys);
  }

  /** Skips an array of strings. False: it holds something else, such as strings of a bundle. */
  #skipInlineKeys(): boolean {
    const token = this.#byte();
    if (token !== Token.ARRAY16 && (token & 0xf0) !== Token.FIXARRAY) return false;
    for (let left = token === Token.ARRAY16 ? this.#size(1) : token & 0x0f; left > 0; left--) {
      if (!isString(this.#bytes[this.#at] as number)) return false;
      this.#skipString();
    }
    return true;
  }

  /** Returns the position of the string's text. */
  #skipString(): number {
    const token = this.#byte();
    if (!isString(token)) throw new TypeError('a string is missing');
    return this.#take(token < Token.NIL ? token - Token.FIXSTR : this.#size(token - Token.STR8));
  }

  /** An unsigned number of 8, 16 or 32 bits, for the widths 0, 1 and 2. */
  #size(width: number): number {
    if (width === 0) return this.#byte();
    if (width === 1) return (this.#byte() << 8) | this.#byte();
    return this.#bytes.readUInt32BE(this.#take(4));
  }

  #byte(): number {
    if (this.#at >= this.#end) throw truncated();
    return this.#bytes[this.#at++] as number;
  }

  /** Moves past `count` bytes, and returns their position. */
  #take(count: number): number {
    const at = this.#at;
    if (count > this.#end - at) throw truncated();
    this.#at = at + count;
    return at;
  }
}

const truncated = (): RangeError => new RangeError('the value ends too early');

const isString = (token: number): boolean =>
  (token & 0xe0) === Token.FIXSTR || (token >= Token.STR8 && token < Token.ARRAY16);

function keyOf(key: unknown): string {
  // Assigning to `__proto__` would set the object's prototype. Henge's clients write that key within a mark.
  if (typeof key === 'string') return key === '__proto__' ? '__proto_' : key;
  if (typeof key === 'object' && key !== null) throw new TypeError('a key is an object');
  return String(key);
}

const reader = new Reader();

/** The value in bytes [from, to). It shares no memory with them. @throws if they are malformed */
export const unpack = (bytes: Buffer, from: number, to: number): unknown => reader.unpack(bytes, from, to);
