/**
 * Makes the objects of records. V8 builds an object with known keys several times faster than it adds properties one
 * by one, so a shape that is read often gets a generated constructor. Every value defines its own shapes; they are
 * recognised by the bytes of their definitions, so the constructors serve all values.
 * A literal would be as fast, but could keep every decoded value until a major GC (base/young.ts).
 */

import { RECORD_KEYS_MAX } from './format.js';

/** Objects of a shape that are made before code is generated, which takes about as long as making these. */
const USES_BEFORE_CODE = 100;
/** With more shapes the cache starts over, which also frees their code. */
const CACHED_MAX = 1_000;
const DEFINITION_BYTES_MAX = 4_096;

/** The source of a record's values. */
export interface Source {
  read(): unknown;
}

export class Shape {
  static #mayGenerate = true;
  make: (source: Source) => object = this.#makeByLoop;
  /** Infinity: the shape is not cached, and never gets code. */
  #usesLeft: number;

  constructor(
    private readonly keys: readonly string[],
    readonly definition?: Uint8Array,
  ) {
    this.#usesLeft = definition === undefined ? Number.POSITIVE_INFINITY : USES_BEFORE_CODE;
  }

  /** Where this shape's definition ends, if bytes [from, to) begin with it; otherwise 0. */
  endOfDefinition(bytes: Buffer, from: number, to: number): number {
    const { definition } = this;
    if (definition === undefined || definition.length > to - from) return 0;
    for (let at = 0; at < definition.length; at++) if (bytes[from + at] !== definition[at]) return 0;
    return from + definition.length;
  }

  #makeByLoop(source: Source): object {
    if (--this.#usesLeft === 0 && Shape.#mayGenerate) this.#generate();
    const object: Record<string, unknown> = {};
    for (const key of this.keys) object[key] = source.read();
    return object;
  }

  #generate(): void {
    // Keys come from stored bytes. JSON.stringify makes a string literal of any text.
    const names = this.keys.map((_, at) => `v${at}`);
    const stores = this.keys.map((key, at) => `this[${JSON.stringify(key)}]=${names[at]};`).join('');
    const reads = names.map(() => 'source.read()').join();
    const code = `function Object(${names}){${stores}}Object.prototype=plain;return(source)=>new Object(${reads})`;
    try {
      this.make = new Function('plain', `'use strict';${code}`)(Object.prototype);
    } catch {
      // The process forbids code generation. The loop gives the same objects.
      Shape.#mayGenerate = false;
    }
  }
}

export class ShapeCache {
  readonly #byHash = new Map<number, Shape>();

  /** The shape whose definition is in bytes [from, to). */
  find(bytes: Buffer, from: number, to: number): Shape | undefined {
    const shape = this.#byHash.get(hashOf(bytes, from, to));
    return shape?.endOfDefinition(bytes, from, to) === to ? shape : undefined;
  }

  add(keys: readonly string[], definition: Buffer): Shape {
    if (keys.length > RECORD_KEYS_MAX || definition.length > DEFINITION_BYTES_MAX) return new Shape(keys);
    if (this.#byHash.size >= CACHED_MAX) this.#byHash.clear();
    const shape = new Shape(keys, new Uint8Array(definition));
    this.#byHash.set(hashOf(definition, 0, definition.length), shape);
    return shape;
  }
}

/** FNV-1a, cut to a small integer. */
export function hashOf(bytes: Buffer, from: number, to: number): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = from; at < to; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
  return hash >>> 2;
}
