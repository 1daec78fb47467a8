/**
 * A value that several callers of getOrSet may get. It is shared as bytes, and each caller decodes them. So no caller
 * sees another's edits, and a miss gives what a hit gives.
 */

import { BLANK, keepShape } from '../base/shapes.js';
import { decodeValue, type Encoded, encodeValue, innerOf, type ValueSettings } from '../codec/codec.js';

export interface SharedValue {
  /** Callers get this only if it is text, or if `encoded` is missing, which needs a primitive. */
  readonly value: unknown;
  /** Nobody changes these bytes. */
  readonly encoded?: Encoded | undefined;
}

/** Both wait for the write, and are classes to avoid pretenuring (base/young.ts). */
class Shared implements SharedValue {
  constructor(
    readonly value: unknown,
    readonly encoded: Encoded | undefined,
  ) {}
}

class Copy implements Encoded {
  readonly encoding: number;
  readonly bytes: Buffer;

  constructor({ encoding, bytes }: Encoded) {
    this.encoding = encoding;
    this.bytes = Buffer.allocUnsafe(bytes.length);
    this.bytes.set(bytes);
  }
}

keepShape(new Shared(BLANK, new Copy({ encoding: 0, bytes: new Uint8Array() })));

/** Hot path of a miss: the cache stores the same bytes. @throws HengeError INVALID_ARGUMENT */
export function share(value: unknown, settings: ValueSettings): SharedValue {
  if (value === undefined) return new Shared(value, undefined);
  const encoded = encodeValue(value, settings);
  // UTF-8 has no lone surrogates.
  if (typeof value === 'string') return new Shared(value.toWellFormed(), encoded);
  return new Shared(undefined, new Copy(encoded));
}

/** The value for one caller. @throws HengeError CORRUPT_VALUE */
export function ownValueOf({ value, encoded }: SharedValue, { classes }: ValueSettings): unknown {
  if (encoded === undefined || typeof value === 'string') return value;
  const { encoding, bytes } = innerOf(encoded);
  return decodeValue(encoding, bytes as Buffer, 0, bytes.length, classes);
}
