/** Copies values between the local cache and requests, so that no request can change what another gets. */

import { types } from 'node:util';

/**
 * A deep copy that shares its strings. `structuredClone` would copy those too, and turn a Buffer into a Uint8Array.
 * Instances of an app's classes are not copied. They occur only in a value that this process has just written, and the
 * next read replaces that with the cluster's copy, which has plain objects.
 */
export function cloneOf<T>(value: T): T;
export function cloneOf(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(cloneOf);
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return cloneFields(value);
  if (Buffer.isBuffer(value)) return cloneBytes(value);
  if (types.isMap(value)) return new Map(Array.from(value, cloneOf) as [unknown, unknown][]);
  if (types.isSet(value)) return new Set(Array.from(value, cloneOf));
  const isData = types.isDate(value) || types.isArrayBuffer(value) || ArrayBuffer.isView(value);
  return isData ? structuredClone(value) : value;
}

function cloneFields(object: object): object {
  const clone: Record<string, unknown> = { ...object };
  for (const name in clone) if (typeof clone[name] === 'object') clone[name] = cloneOf(clone[name]);
  return clone;
}

/** Not from Node's pool: React may take over the memory of a chunk, and a kept slice would hold the whole pool. */
function cloneBytes(bytes: Buffer): Buffer {
  const clone = Buffer.allocUnsafeSlow(bytes.length);
  clone.set(bytes);
  return clone;
}
