/** The classes that an app has registered, so that their instances come back as instances. */

import { checkOptions, shown } from '../base/arguments.js';
import { HengeError, wrongArgument } from '../base/errors.js';

/** How instances of a class are stored. */
export interface StoredClass<T = unknown, Data = unknown> {
  /** The class. Instances of its subclasses count too, unless those are registered themselves. */
  readonly type: abstract new (
    ...parameters: never[]
  ) => T;
  /** Returns the data to store, which may be any value. Default: `instance.toJSON()`. */
  encode?(instance: T): Data;
  /** Makes an instance of stored data. Default: `new type(data)`. */
  decode?(data: Data): T;
}

/** Classes by the names under which their instances are stored. */
export type StoredClasses = Readonly<Record<string, StoredClass | (new (data: never) => { toJSON(): unknown })>>;

interface Registered {
  readonly name: string;
  encode(instance: object): unknown;
  decode(data: unknown): unknown;
}

const EXAMPLE = '{ type: Money, encode: (money) => money.cents, decode: (cents) => new Money(cents) }';

export class Classes {
  readonly #byName = new Map<string, Registered>();
  readonly #byPrototype = new Map<unknown, Registered>();

  /** @throws HengeError INVALID_ARGUMENT */
  constructor(classes: StoredClasses) {
    if (typeof classes !== 'object' || classes === null || Symbol.iterator in classes) {
      throw wrongArgument(`classes must be an object like { Decimal, ObjectId }, not ${shown(classes)}`);
    }
    for (const [name, given] of Object.entries(classes)) {
      this.#add(name, typeof given === 'function' ? { type: given } : given);
    }
  }

  /** The registration of the object's class, or of its nearest superclass that has one. */
  find(value: object): Registered | undefined {
    let prototype: unknown = Object.getPrototypeOf(value);
    for (; prototype !== null && prototype !== Object.prototype; prototype = Object.getPrototypeOf(prototype)) {
      const registered = this.#byPrototype.get(prototype);
      if (registered !== undefined) return registered;
    }
    return undefined;
  }

  /** An instance, or the data if no class has this name. @throws HengeError CORRUPT_VALUE */
  revive(name: string, data: unknown): unknown {
    const registered = this.#byName.get(name);
    try {
      return registered === undefined ? data : registered.decode(data);
    } catch (cause) {
      throw new HengeError('CORRUPT_VALUE', `classes.${name} cannot decode a stored instance`, { cause });
    }
  }

  #add(name: string, given: StoredClass): void {
    const where = `classes.${name}`;
    if (typeof given?.type !== 'function' || typeof given.type.prototype !== 'object' || given.type === Object) {
      throw wrongArgument(`${where} must be a class or like ${EXAMPLE}, not ${shown(given)}`);
    }
    checkOptions(given, { type: true, encode: true, decode: true }, where, EXAMPLE);
    const type = given.type as new (data: unknown) => unknown;
    if (given.encode === undefined && typeof type.prototype.toJSON !== 'function') {
      throw wrongArgument(`${where} has no toJSON, so it needs encode and decode: ${EXAMPLE}`);
    }
    const { encode = (instance: { toJSON(): unknown }) => instance.toJSON() } = given;
    const { decode = (data: unknown) => new type(data) } = given;
    if (typeof encode !== 'function' || typeof decode !== 'function') {
      throw wrongArgument(`encode and decode of ${where} must be functions`);
    }
    const registered = { name, encode, decode } as Registered;
    this.#byName.set(name, registered);
    // A class may have several names, for values that were stored under an earlier one. The first is written.
    if (!this.#byPrototype.has(type.prototype)) this.#byPrototype.set(type.prototype, registered);
  }
}
