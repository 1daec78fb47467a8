/** The options of a client that decide how its values are stored. */

import { shown } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';
import type { LargeValuesOption } from '../large/settings.js';
import { Classes, type StoredClasses } from './classes.js';
import type { MessagePackForm, ValueSettings } from './codec.js';
import type { CompressionMethod } from './compression.js';

export interface ValueOptions {
  /** Compresses values of at least `bytesMin` bytes (default 4,096). Every client can read them. Off by default. */
  readonly compression?:
    | false
    | CompressionMethod
    | { readonly method: CompressionMethod; readonly bytesMin?: number | undefined }
    | undefined;
  /**
   * `true` or `{ bytesMax, readBytesMax }`: stores values beyond the nodes' `--max-value` in chunks, up to `bytesMax`
   * (default 256 MiB). Off by default. See docs/large-values.md.
   */
  readonly largeValues?: LargeValuesOption | undefined;
  /** Classes whose instances come back as instances, by the names under which they are stored: `{ Decimal }`. */
  readonly classes?: StoredClasses | undefined;
  /**
   * 'plain' writes standard MessagePack, for readers in other languages. The default, 'compact', is smaller and faster
   * to read.
   */
  readonly messagePack?: MessagePackForm | undefined;
}

/** @throws HengeError INVALID_ARGUMENT */
export function valueSettingsOf({ classes, messagePack = 'compact' }: ValueOptions): ValueSettings {
  if (messagePack !== 'compact' && messagePack !== 'plain') {
    throw wrongArgument(`messagePack must be 'compact' or 'plain', not ${shown(messagePack)}`);
  }
  return { messagePack, classes: classes === undefined ? undefined : new Classes(classes) };
}
