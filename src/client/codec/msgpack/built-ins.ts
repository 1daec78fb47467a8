/**
 * Tells what kind of object a value is. `instanceof` is not enough: Jest runs tests in a `vm` context, where a Date
 * from Node's own modules is no instance of the test's Date.
 */

import { types } from 'node:util';
import { wrongArgument } from '../../base/errors.js';

/** `view`: a typed array or DataView. `instance`: of any other class. */
export type ObjectKind =
  'plain' | 'instance' | 'view' | 'Array' | 'Date' | 'Map' | 'Set' | 'RegExp' | 'Error' | 'ArrayBuffer';

/** The use of a `#private` field in a class's source, also after TypeScript, Babel, SWC or esbuild compiled it. */
const PRIVATE_FIELD =
  /\.#[\p{ID_Start}_$]|[\n;{]\s*#[\p{ID_Start}_$][\w$]*\s*[=;}]|_class_?private_?field|__private[GA]/iu;

/** Objects that deliver data later. Their properties are only their internal state. */
const SOURCE_REFUSALS = {
  promise: 'a promise cannot be stored: await it first',
  stream: 'a stream cannot be stored as a value: use setStream, or read it into a Buffer first',
  body: 'a Blob, Request or Response cannot be stored: pass its stream to setStream, or read it into a Buffer first',
  iterator: 'an iterator cannot be stored: read it into an array first, or use setStream if it yields bytes',
};

export function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return true;
  return Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype as object, 'isPrototypeOf');
}

/** The name of a built-in type; 'Object' for plain objects and for instances of an app's own classes. */
export const tagOf = (value: object): string => Object.prototype.toString.call(value).slice('[object '.length, -1);

export function objectKindOf(value: object): ObjectKind {
  if (Array.isArray(value)) return 'Array';
  if (value instanceof Date) return 'Date';
  if (ArrayBuffer.isView(value)) return 'view';
  if (value instanceof Error) return 'Error';
  if (Object.prototype.toString.call(value) === '[object Object]') return isPlainObject(value) ? 'plain' : 'instance';
  // A proxy of a Map or Set passes only `instanceof`.
  if (value instanceof Map || types.isMap(value)) return 'Map';
  if (value instanceof Set || types.isSet(value)) return 'Set';
  if (types.isDate(value)) return 'Date';
  if (types.isRegExp(value)) return 'RegExp';
  if (types.isNativeError(value)) return 'Error';
  return types.isArrayBuffer(value) ? 'ArrayBuffer' : 'instance';
}

/**
 * Whether the object is stored as the result of its toJSON. It is, unless the method belongs to a built-in type: the
 * object then comes back as that type, and has the method again.
 *
 * Hot path: one property read, and for a Date or Buffer a few comparisons.
 */
export function hasToJson(value: object, kind: ObjectKind): value is { toJSON(): unknown } {
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON !== 'function') return false;
  if (kind === 'plain' || kind === 'instance') return true;
  if (toJSON === Date.prototype.toJSON || toJSON === Buffer.prototype.toJSON) return false;
  return toJSON !== builtInPrototypeOf(value, kind)?.toJSON;
}

/** The prototype whose methods the object keeps when it is stored. It may be of another realm, or of a polyfill. */
function builtInPrototypeOf(value: object, kind: ObjectKind): Record<string, unknown> | undefined {
  const prototypes = prototypesOf(value);
  // A subclass of Error loses its fields, which a toJSON for all errors would show.
  if (kind === 'Error' && prototypes.length > 2) return undefined;
  const isOfView = (one: object): boolean => Object.hasOwn(one, 'readUInt8') || Object.hasOwn(one, 'BYTES_PER_ELEMENT');
  return (kind === 'view' ? prototypes.find(isOfView) : undefined) ?? prototypes.at(-2);
}

/** @throws HengeError INVALID_ARGUMENT for an instance whose content is not in its properties */
export function checkContent(value: object): void {
  const tag = tagOf(value);
  const source = sourceKindOf(value, tag);
  if (source !== undefined) throw wrongArgument(SOURCE_REFUSALS[source]);
  const isBoxed = tag === 'String';
  if (!isBoxed && Object.values(value).some((item) => typeof item !== 'function')) return;
  if (tag === 'Object' && !hasHiddenContent(value)) return;
  const name = tag === 'Object' ? `an instance of ${value.constructor?.name || 'a class'}` : tag;
  const remedy = 'give it a toJSON, or register its class in the option classes';
  throw wrongArgument(`${name} cannot be stored: it has no properties that could be read; ${remedy}`);
}

/** Goes by methods, since libraries have streams and promises of their own. */
function sourceKindOf(value: object, tag: string): keyof typeof SOURCE_REFUSALS | undefined {
  const members = value as Record<string, unknown>;
  if (typeof members.then === 'function') return 'promise';
  if (typeof members.pipe === 'function' && typeof members.on === 'function') return 'stream';
  if (typeof members.next === 'function' && Symbol.asyncIterator in value) return 'iterator';
  if (tag === 'Object') return undefined;
  if (/^(Readable|Writable|Transform)Stream$/.test(tag)) return 'stream';
  if (typeof members.arrayBuffer === 'function') return 'body';
  return /Iterator|Generator/.test(tag) ? 'iterator' : undefined;
}

function hasHiddenContent(value: object): boolean {
  return Reflect.ownKeys(value).length > Object.keys(value).length || prototypesOf(value).some(usesPrivateFields);
}

const privateFieldsByPrototype = new WeakMap<object, boolean>();

/** Only the source of a class shows that it has private fields. */
function usesPrivateFields(prototype: object): boolean {
  return privateFieldsByPrototype.getOrInsertComputed(prototype, () =>
    Object.values(Object.getOwnPropertyDescriptors(prototype))
      .flatMap((member) => [member.value, member.get])
      .some((code) => typeof code === 'function' && PRIVATE_FIELD.test(Function.prototype.toString.call(code))),
  );
}

/** From the object's own prototype to Object.prototype. */
function prototypesOf(value: object): Record<string, unknown>[] {
  const prototype = Object.getPrototypeOf(value) as Record<string, unknown> | null;
  return prototype === null ? [] : [prototype, ...prototypesOf(prototype)];
}
