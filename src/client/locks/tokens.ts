/**
 * Warns the app if the fencing token of a lock falls, because its database then refuses every holder. That takes a
 * cluster that has lost its epoch (docs/client/locks.md, "If tokens fall"). A new process has nothing to compare with.
 */

import type { Version } from '../../protocol/index.js';

/** Tokens are forgotten when there are more names. An app with so many meets most of them once. */
const NAMES_MAX = 1_000;

export class Tokens {
  readonly #last = new Map<string, Version>();

  granted(name: string, token: Version): void {
    const last = this.#last.get(name);
    const hasFallen = last !== undefined && token < last;
    // The other tokens have fallen too, and one warning is enough.
    if (hasFallen || this.#last.size > NAMES_MAX) this.#last.clear();
    this.#last.set(name, token);
    if (!hasFallen) return;
    process.emitWarning(
      `Henge: the token of the lock '${name}' fell from ${last} to ${token}, probably because the cluster's registry ` +
        'was replaced. Reset the tokens that your database has stored: see "If tokens fall" in docs/client/locks.md',
      { code: 'HENGE_LOCK_TOKEN_FELL' },
    );
  }
}
