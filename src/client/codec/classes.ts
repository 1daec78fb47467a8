/**
 * The classes that an app has registered, so that their instances come back as instances.
 *
 * A hot reload or a second bundle evaluates a class again, while the client lives on. The app should register the new
 * copy. If it does not, the copy is recognised by its name when an instance is stored, and the app is warned.
 */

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
  readonly given: StoredClass;
  encode(instance: object): unknown;
  decode(data: unknown): unknown;
}

const EXAMPLE = '{ type: Money, encode: (money) => money.cents, decode: (cents) => new Money(cents) }';

export class Classes {
  readonly #byName = new Map<string, Registered>();
  /** Null: the class was examined, and is not registered. */
  readonly #byPrototype = new WeakMap<object, Registered | null>();
  readonly #warnedOf = new Set<string>();

  /** @throws HengeError INVALID_ARGUMENT */
  constructor(classes: StoredClasses = {}) {
    this.register(classes);
  }

  get isEmpty(): boolean {
    return this.#byName.size === 0;
  }

  /** Earlier classes of these names are still written, and read as the new ones. @throws HengeError INVALID_ARGUMENT */
  register(classes: StoredClasses): void {
    if (typeof classes !== 'object' || classes === null || Symbol.iterator in classes) {
      throw wrongArgument(`classes must be an object like { Decimal, ObjectId }, not ${shown(classes)}`);
    }
    const all = Object.entries(classes).map(([name, given]) =>
      registeredOf(name, typeof given === 'function' ? { type: given } : given),
    );
    for (const registered of all) {
      const { name, given } = registered;
      this.#byName.set(name, registered);
      // A class may have several names, for values that were stored under an earlier one. The first is written.
      const writtenName = this.#byPrototype.get(given.type.prototype)?.name ?? name;
      if (writtenName === name) this.#byPrototype.set(given.type.prototype, registered);
    }
  }

  /** The registration of the object's class, or of its nearest superclass that has one. */
  find(value: object): Registered | undefined {
    if (this.isEmpty) return undefined;
    let prototype: object | null = Object.getPrototypeOf(value);
    for (; prototype !== null && prototype !== Object.prototype; prototype = Object.getPrototypeOf(prototype)) {
      const known = this.#byPrototype.get(prototype);
      const registered = known === undefined ? this.#examine(prototype) : known;
      if (registered !== null) return registered;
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

  /** Finds out, once for each class, whether it is a new copy of a registered one. */
  #examine(prototype: object): Registered | null {
    this.#byPrototype.set(prototype, null);
    const type: StoredClass['type'] | undefined = Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value;
    if (typeof type !== 'function' || type.name === '') return null;
    const namesake = [...this.#byName.values()].find(({ given }) => given.type.name === type.name);
    if (namesake === undefined) return null;
    const { name, given } = namesake;
    // Minifiers give one name to different classes, and factories give them one source too. Neither picks the app's.
    if (name === type.name && sourceOf(type) === sourceOf(given.type)) {
      this.register({ [name]: { ...given, type } });
      this.#warn(name, 'Reads may return instances of the old class');
    } else if (this.find(prototype) === undefined) this.#warn(name, 'Its instances come back as plain data');
    return this.#byPrototype.get(prototype) ?? null;
  }

  #warn(name: string, effect: string): void {
    const message =
      `Henge: a value has an instance of another class with the name of classes.${name}. ${effect}. ` +
      'If a hot reload made that class, call cache.registerClasses() each time the module is evaluated.';
    if (!this.#warnedOf.has(message)) process.emitWarning(message, { code: 'HENGE_CLASS_RELOADED' });
    this.#warnedOf.add(message);
  }
}

const sourceOf = (type: StoredClass['type']): string => Function.prototype.toString.call(type);

/** @throws HengeError INVALID_ARGUMENT */
function registeredOf(name: string, given: StoredClass): Registered {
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
  return { name, given, encode, decode } as Registered;
}
