/** The options of a client that decide how its values are stored. */

import { shown } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';
import { Classes, type StoredClasses } from './classes.js';
import type { MessagePackForm, ValueSettings } from './codec.js';

export interface ValueOptions {
  /**
   * Classes whose instances come back as instances, by the names under which they are stored: `{ Decimal }`. A client
   * without that name reads the encoded data. If `decode` throws, the read fails with CORRUPT_VALUE.
   */
  readonly classes?: StoredClasses | undefined;
  /**
   * For readers in other languages: 'plain' writes standard MessagePack if that can express the value, and 'strict'
   * always does, by converting or refusing other parts. The default, 'compact', is smaller and faster to read.
   * Redis clients cannot read a value that is compressed, tagged or large, whatever its form.
   */
  readonly messagePack?: MessagePackForm | undefined;
}

/** @throws HengeError INVALID_ARGUMENT */
export function valueSettingsOf({ classes, messagePack = 'compact' }: ValueOptions) {
  if (messagePack !== 'compact' && messagePack !== 'plain' && messagePack !== 'strict') {
    throw wrongArgument(`messagePack must be 'compact' or 'plain' or 'strict', not ${shown(messagePack)}`);
  }
  return { messagePack, classes: new Classes(classes) } satisfies ValueSettings;
}
