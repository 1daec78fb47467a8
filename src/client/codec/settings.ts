/** The options of a client that decide how its values are stored. */

import { shown } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';
import { Classes, type StoredClasses } from './classes.js';
import type { MessagePackForm, ValueSettings } from './codec.js';

export interface ValueOptions {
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
