/**
 * Turns a JavaScript value into MessagePack, in one pass. A part that would be read as something else gets a mark
 * (marks.ts), and a part that cannot be stored is refused. The strict form has neither marks nor private extensions:
 * it refuses the parts that need them, except that `undefined` is treated as in JSON.
 *
 * As in JSON, symbol keys and an array's named properties are left out, and an object that occurs twice is stored
 * twice. Lone surrogates become U+FFFD. A Date is a MessagePack timestamp, and a number beyond 32 bits is a float.
 */

import { types } from 'node:util';
import { Encoding } from '../../../protocol/index.js';
import { shown } from '../../base/arguments.js';
import { wrongArgument } from '../../base/errors.js';
import type { Classes } from '../classes.js';
import { isTooLarge } from '../compression.js';
import { checkContent, hasToJson, isPlainObject, type ObjectKind, objectKindOf, tagOf } from './built-ins.js';
import { ARRAY_BUFFER_CODE, DATA_VIEW_CODE, Extension, Token, TYPED_ARRAYS } from './format.js';
import { MARK, type MarkKind } from './marks.js';
import { pathOf, stepOf } from './paths.js';
import { Writer } from './writer.js';

/** Deeper values are refused: readers recurse, and a toJSON may make new objects for ever. */
const DEPTH_MAX = 1_000;
/** The range of MessagePack's integers. */
const BIGINT_MIN = -(2n ** 63n);
const BIGINT_MAX = 2n ** 64n - 1n;

/**
 * `compact`: with records and bundled strings. `plain`: standard MessagePack if it can express the value. `strict`:
 * always standard MessagePack.
 */
export type MessagePackForm = 'compact' | 'plain' | 'strict';

/** `unbundled`: the compact form without records and bundles, which is sometimes the smallest. */
type Form = MessagePackForm | 'unbundled';

/** Packers that are not in use. A value's toJSON may store another value, which then needs a packer of its own. */
const idle: Packer[] = [];

/** The bytes are valid until the next value is packed. @throws HengeError INVALID_ARGUMENT */
export function pack(value: unknown, form: MessagePackForm, classes: Classes | undefined, usualBytesMax: number) {
  const packer = idle.pop() ?? new Packer();
  try {
    return packer.pack(value, form, classes, usualBytesMax);
  } finally {
    packer.release();
    if (idle.length === 0) idle.push(packer);
  }
}

class Packer {
  readonly #writer = new Writer();
  #classes: Classes | undefined;
  #form: Form = 'compact';
  #hasMarks = false;
  /** Some part is one that standard MessagePack cannot express. Records and bundles do not count. */
  #hasPrivateParts = false;
  /** The keys that lead to the current part. Only the strict form keeps them. */
  #path: (string | number)[] | undefined;
  /** Above 0 within the result of a toJSON or the cause of an error, where a function is stored as undefined. */
  #leniency = 0;
  /** The objects that contain the current part, outermost first. Only the first `#openCount` are valid. */
  readonly #open: (object | undefined)[] = [];
  #openCount = 0;

  pack(value: unknown, form: MessagePackForm, classes: Classes | undefined, usualBytesMax: number) {
    this.#classes = classes?.isEmpty ? undefined : classes;
    let bytes = this.#write(value, form);
    // A bundled string takes a byte and a part more, and -0 as a float two bytes more than its mark. Neither must be
    // the reason that a value is refused.
    if (bytes.length > usualBytesMax && form !== 'strict') {
      const mayShrink = this.#writer.surplusBytes > 0 || isTooLarge(Encoding.MSGPACK, bytes);
      if (mayShrink) bytes = this.#write(value, 'unbundled');
    }
    // Nodes give MSGPACK to Redis clients and refuse them MARKED, which every release reads with or without marks.
    const isMarked = this.#hasMarks || (this.#hasPrivateParts && form === 'plain');
    return { encoding: isMarked ? Encoding.MARKED : Encoding.MSGPACK, bytes };
  }

  #write(value: unknown, form: Form): Buffer {
    this.#form = form;
    this.#hasMarks = false;
    this.#hasPrivateParts = false;
    this.#path = form === 'strict' ? [] : undefined;
    this.#leniency = 0;
    this.#writer.begin(form === 'compact');
    this.#value(value, 0);
    return this.#writer.end();
  }

  /** An idle packer holds neither the caller's objects nor a large buffer. */
  release(): void {
    this.#writer.shrink();
    for (let i = 0; i < this.#open.length && this.#open[i] !== undefined; i++) this.#open[i] = undefined;
    this.#openCount = 0;
  }

  /** Hot path: one comparison for each level above the object, and no allocation. */
  #enter(object: object): void {
    const open = this.#open;
    const count = this.#openCount++;
    open[count] = object;
    for (let i = 0; i < count; i++) if (open[i] === object) this.#checkRepeat(object);
  }

  /** @throws HengeError INVALID_ARGUMENT, unless the app's own code may still end the cycle */
  #checkRepeat(object: object): void {
    const open = this.#open.slice(0, this.#openCount) as object[];
    const first = open.indexOf(object);
    const second = open.indexOf(object, first + 1);
    // A toJSON or `encode` may return an id for an object that it has seen. It gets one more round for that.
    const isConverted = (part: object): boolean => 'toJSON' in part || this.#classes?.find(part) !== undefined;
    if (second === open.length - 1 && open.slice(first).some(isConverted)) return;
    const [target, reference] = [first, second].map((at) => pathOf(open.slice(0, at + 1)));
    throw wrongArgument(`a value cannot be stored if it contains itself: ${reference} refers back to ${target}`);
  }

  #value(value: unknown, depth: number): void {
    const writer = this.#writer;
    if (typeof value === 'string') writer.string(value);
    else if (typeof value === 'number') this.#number(value);
    else if (value === null) writer.token(Token.NIL);
    else if (typeof value === 'object') this.#object(value, depth + 1);
    else if (typeof value === 'boolean') writer.token(value ? Token.TRUE : Token.FALSE);
    else if (typeof value === 'bigint') this.#bigint(value);
    else if (value === undefined || (typeof value === 'function' && this.#leniency > 0)) this.#undefined();
    else throw wrongArgument(`a ${typeof value} cannot be stored: ${shown(value)}`);
  }

  #undefined(): void {
    if (this.#path !== undefined) {
      this.#writer.token(Token.NIL);
      return;
    }
    this.#hasPrivateParts = true;
    this.#writer.tag(Extension.UNDEFINED);
  }

  /** Notes a part that standard MessagePack cannot express. @throws HengeError INVALID_ARGUMENT in the strict form */
  #private(what: string): void {
    this.#hasPrivateParts = true;
    if (this.#path === undefined) return;
    const remedy = "convert it, or use messagePack: 'plain' if only Henge's clients read it";
    throw wrongArgument(`${this.#place} ${what}, which standard MessagePack lacks: ${remedy}`);
  }

  #bigint(value: bigint): void {
    if (value < BIGINT_MIN || value > BIGINT_MAX) this.#private('is a bigint beyond 64 bits');
    this.#writer.bigint(value);
  }

  #number(value: number): void {
    if (value !== 0 || !Object.is(value, -0)) this.#writer.number(value);
    else if (this.#form === 'compact' || this.#form === 'unbundled') this.#mark('-0', 0);
    else this.#writer.negativeZero();
  }

  /** `depth` is that of the object's parts. */
  #object(value: object, depth: number): void {
    if (depth > DEPTH_MAX + 1) {
      const path = pathOf(this.#open.slice(0, this.#openCount) as object[]);
      throw wrongArgument(`a value cannot be stored if it is nested over ${DEPTH_MAX} deep: ${path}`);
    }
    this.#enter(this.#path !== undefined && value instanceof Converted ? value.source : value);
    const registered = this.#classes?.find(value);
    if (registered !== undefined) {
      this.#private(`is an instance of ${registered.name}`);
      this.#mark('class', 1);
      this.#array([registered.name, registered.encode(value)], depth);
    } else if (Array.isArray(value) && (value as { toJSON?: unknown }).toJSON === undefined) {
      // Hot path: this read sees only the few shapes of arrays, unlike the one in hasToJson.
      this.#array(value, depth);
    } else {
      const kind = Object.getPrototypeOf(value) === Object.prototype ? 'plain' : objectKindOf(value);
      if (hasToJson(value, kind)) this.#converted(value, kind, depth);
      else if (kind === 'plain') this.#properties(value, depth);
      else this.#other(value, kind, depth);
    }
    this.#openCount--;
  }

  #converted(value: { toJSON(): unknown }, kind: ObjectKind, depth: number): void {
    const result = value.toJSON();
    if (result === undefined && depth === 1)
      throw wrongArgument('a value whose toJSON returns nothing cannot be stored');
    this.#leniency++;
    if (result === value) this.#other(value, kind, depth);
    else if (typeof result === 'object' && result !== null) this.#result(result, depth);
    else this.#value(result, depth);
    this.#leniency--;
  }

  /** As in JSON, a result is not converted again: it may be a copy with the same toJSON, as from an array's `map`. */
  #result(result: object, depth: number): void {
    const kind = isPlainObject(result) ? 'plain' : objectKindOf(result);
    // The properties of an instance may not show its content.
    if (kind === 'instance' || (kind !== 'plain' && this.#classes?.find(result))) {
      this.#value(result, hasToJson(result, kind) ? depth : depth - 1);
      return;
    }
    this.#enter(result);
    if (kind === 'plain') this.#properties(result, depth);
    else this.#other(result, kind, depth);
    this.#openCount--;
  }

  #array(items: readonly unknown[], depth: number): void {
    const { length } = items;
    this.#writer.array(length);
    if (this.#path === undefined) for (let i = 0; i < length; i++) this.#value(items[i], depth);
    else for (let i = 0; i < length; i++) this.#valueAt(i, items[i], depth);
  }

  #valueAt(key: string | number, value: unknown, depth: number): void {
    this.#path?.push(key);
    this.#value(value, depth);
    this.#path?.pop();
  }

  #strictProperties(object: object, depth: number): void {
    const hasMethods = this.#leniency > 0 || !isPlainObject(object);
    const isKept = (item: unknown): boolean => item !== undefined && !(hasMethods && typeof item === 'function');
    const entries = Object.entries(object)
      .map(([key, item]) => [key, this.#unlessOmitted(item)] as const)
      .filter(([, item]) => isKept(item));
    this.#writer.map(entries.length);
    for (const [key, item] of entries) {
      // Readers in JavaScript rename this key, or refuse the value.
      if (key === '__proto__') throw wrongArgument(`${this.#place} has a key __proto__, which not every library reads`);
      this.#writer.string(key);
      this.#valueAt(key, item, depth);
    }
  }

  /** A map's size comes first, so a toJSON that may omit its property runs here. What it returned is kept. */
  #unlessOmitted(item: unknown): unknown {
    if (typeof item !== 'object' || item === null || this.#classes?.find(item)) return item;
    if (!hasToJson(item, objectKindOf(item))) return item;
    const result = item.toJSON();
    if (result === undefined) return undefined;
    return result === item ? item : new Converted(item, result);
  }

  get #place(): string {
    return `value${this.#path?.map(stepOf).join('')}`;
  }

  #properties(object: object, depth: number): void {
    if (this.#path !== undefined) {
      this.#strictProperties(object, depth);
      return;
    }
    const keys = Object.keys(object);
    let isPairs = false;
    for (let i = 0; i < keys.length; i++) isPairs ||= keys[i] === MARK || keys[i] === '__proto__';
    const isRecord = !isPairs && this.#writer.record(keys);
    if (isPairs) this.#pairs('object', keys.length);
    else if (!isRecord) this.#writer.map(keys.length);
    let at = 0;
    if (isRecord) {
      // Hot path: within `for in`, V8 reads a property by its index. The loop below goes on if the keys have changed.
      for (const key in object) {
        if (key !== keys[at]) break;
        this.#property(object, (object as Record<string, unknown>)[key], depth);
        at++;
      }
    }
    for (; at < keys.length; at++) {
      const key = keys[at] as string;
      if (isPairs) this.#writer.array(2);
      if (!isRecord) this.#writer.string(key);
      this.#property(object, (object as Record<string, unknown>)[key], depth);
    }
  }

  #property(object: object, item: unknown, depth: number): void {
    // Methods of instances are not stored.
    if (typeof item === 'function' && !isPlainObject(object)) this.#undefined();
    else this.#value(item, depth);
  }

  #other(value: object, kind: ObjectKind, depth: number): void {
    switch (kind) {
      case 'Array':
        this.#array(value as unknown[], depth);
        break;
      case 'Date':
        if (Number.isNaN((value as Date).getTime())) this.#private('is an invalid Date');
        this.#writer.timestamp((value as Date).getTime());
        break;
      case 'Map':
        this.#private('is a Map');
        this.#map(value as Map<unknown, unknown>, depth);
        break;
      case 'Set':
        this.#private('is a Set');
        this.#writer.tag(Extension.SET);
        this.#array([...(value as Set<unknown>)], depth);
        break;
      case 'RegExp':
        this.#private('is a RegExp');
        this.#writer.tag(Extension.REGEXP);
        this.#array([(value as RegExp).source, (value as RegExp).flags], depth);
        break;
      case 'Error':
        this.#private('is an error');
        this.#error(value as Error, depth);
        break;
      case 'ArrayBuffer':
        this.#private('is an ArrayBuffer');
        this.#writer.typedArray(ARRAY_BUFFER_CODE, new Uint8Array(value as ArrayBuffer));
        break;
      case 'view':
        this.#view(value as ArrayBufferView);
        break;
      default:
        checkContent(value);
        this.#properties(value, depth);
    }
  }

  #map(map: Map<unknown, unknown>, depth: number): void {
    const pairs = [...map];
    this.#pairs('map', pairs.length);
    for (const pair of pairs) this.#array(pair, depth);
  }

  #error(error: Error, depth: number): void {
    const { name, message, cause, errors } = error as AggregateError;
    const isAggregate = error instanceof AggregateError || (name === 'AggregateError' && Array.isArray(errors));
    if (isAggregate) this.#mark('errors', 1);
    else this.#writer.tag(Extension.ERROR);
    this.#leniency++;
    this.#array([isAggregate ? errors : name, message, cause], depth);
    this.#leniency--;
  }

  /** An instance of a subclass is stored as the built-in type that it extends. */
  #view(view: ArrayBufferView): void {
    if (Buffer.isBuffer(view) || (this.#path !== undefined && types.isUint8Array(view))) {
      this.#writer.binary(view as Uint8Array);
      return;
    }
    const name: unknown = Reflect.get(Uint8Array.prototype, Symbol.toStringTag, view);
    this.#private(name === undefined ? 'is a DataView' : 'is a typed array');
    const code = name === undefined ? DATA_VIEW_CODE : TYPED_ARRAYS.findIndex((type) => type.name === name);
    if (code < 0) {
      const remedy = 'convert it to a Float32Array, or register it in the option classes';
      throw wrongArgument(`${tagOf(view)} cannot be stored, because not every client could read it: ${remedy}`);
    }
    this.#writer.typedArray(code, new Uint8Array(view.buffer, view.byteOffset, view.byteLength));
  }

  #pairs(kind: MarkKind, count: number): void {
    this.#mark(kind, 1);
    this.#writer.array(count);
  }

  /** Begins a mark, which `partCount` values complete. */
  #mark(kind: MarkKind, partCount: number): void {
    this.#hasMarks = true;
    this.#writer.map(1);
    this.#writer.string(MARK);
    this.#writer.array(1 + partCount);
    this.#writer.string(kind);
  }
}

/** An object whose toJSON has run. */
class Converted {
  constructor(
    readonly source: object,
    private readonly result: unknown,
  ) {}

  toJSON(): unknown {
    return this.result;
  }
}
