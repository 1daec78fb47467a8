/** The option `largeValues`, and the limits of a large value. */

import { checkOptions, parseCount } from '../base/arguments.js';
import { HengeError } from '../base/errors.js';

/** The most that `largeValues.bytesMax` may allow, and that a reader accepts. */
export const LARGE_BYTES_MAX = 1_073_741_824;
const LARGE_BYTES_DEFAULT = 268_435_456;
/** Bounds the requests for one value on nodes with a tiny `--max-value`. */
export const CHUNKS_MAX = 65_536;

/** The forms of the option `largeValues`. */
export type LargeValuesOption =
  boolean | { readonly bytesMax?: number | undefined; readonly readBytesMax?: number | undefined };

export interface LargeOptions {
  /**
   * `true` or `{ bytesMax, readBytesMax }`: stores values beyond the nodes' `--max-value` in chunks, up to `bytesMax`
   * (default 256 MiB). `readBytesMax` limits what `get` reads, but not `getStream`. Off by default.
   */
  readonly largeValues?: LargeValuesOption | undefined;
}

export interface LargeSettings {
  /** Whether `set` stores in chunks. `setStream` always does. */
  readonly isOn: boolean;
  readonly bytesMax: number;
  /** The largest stored value that a read may collect in memory. */
  readonly readBytesMax: number;
}

/** @throws HengeError INVALID_ARGUMENT */
export function largeSettingsOf(option: LargeValuesOption = false): LargeSettings {
  const given = typeof option === 'boolean' ? {} : option;
  checkOptions(given, { bytesMax: true, readBytesMax: true }, 'largeValues', '{ bytesMax: 50_000_000 }');
  const { bytesMax = LARGE_BYTES_DEFAULT, readBytesMax = LARGE_BYTES_MAX } = given;
  parseCount('largeValues.bytesMax', bytesMax, LARGE_BYTES_MAX);
  parseCount('largeValues.readBytesMax', readBytesMax, LARGE_BYTES_MAX);
  return { isOn: option !== false, bytesMax, readBytesMax };
}

/** @throws HengeError VALUE_TOO_LARGE */
export function checkReadSize(bytes: number, { readBytesMax }: LargeSettings): void {
  if (bytes <= readBytesMax) return;
  throw new HengeError('VALUE_TOO_LARGE', `the value has ${bytes} bytes, and at most ${readBytesMax} are read at once`);
}

/** @throws HengeError VALUE_TOO_LARGE */
export function checkSize(bytes: number, chunkBytes: number, { bytesMax }: LargeSettings): void {
  const limit = Math.min(bytesMax, CHUNKS_MAX * chunkBytes);
  if (bytes <= limit) return;
  const source = limit === bytesMax ? 'largeValues.bytesMax' : `${CHUNKS_MAX} chunks of the nodes' --max-value`;
  throw new HengeError('VALUE_TOO_LARGE', `a large value has at most ${limit} bytes (${source}); nothing was stored`);
}
