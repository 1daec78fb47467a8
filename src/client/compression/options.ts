/** The option `compression`. */

import { checkOptions, parseCount, shown, warnOfSurplus } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';
import type { Compression, CompressionMethod } from '../codec/compression.js';

export interface CompressionOptions {
  /**
   * Compresses values of at least `bytesMin` bytes (default 4,096). The default method, as for `true`, is 'deflate'.
   * Every client can read them. Off by default.
   */
  readonly compression?:
    | boolean
    | CompressionMethod
    | { readonly method?: CompressionMethod | undefined; readonly bytesMin?: number | undefined }
    | undefined;
}

const COMPRESSION_BYTES_MIN_DEFAULT = 4_096;

/** @throws HengeError INVALID_ARGUMENT */
export function parseCompression(compression: CompressionOptions['compression']): Compression | undefined {
  if (!compression) return undefined;
  if (compression === true) return parseCompression({});
  const given = typeof compression === 'object' ? compression : { method: compression };
  checkOptions(given, { method: true, bytesMin: true }, 'compression', "{ method: 'deflate' }", warnOfSurplus);
  const { method = 'deflate', bytesMin = COMPRESSION_BYTES_MIN_DEFAULT } = given;
  if (method !== 'deflate' && method !== 'brotli') {
    throw wrongArgument(`compression must be true, 'deflate' or 'brotli', not ${shown(method)}`);
  }
  return { method, bytesMin: parseCount('compression.bytesMin', bytesMin) };
}
