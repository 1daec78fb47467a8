/**
 * Keeps requests from a node that would ignore one of their options. It judges a batch just before the batch is
 * written, because a call may have been accepted before the node's hello.
 */

import { FEATURES, Feature } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import type { Call } from '../calls/call.js';

export class FeatureGate {
  /** Bits of `Feature` that the present connection agreed on. */
  features: number = FEATURES;
  readonly #protecting: Call[] = [];

  /** The call joins the batch. Hot path. */
  note(call: Call): void {
    if (call.asksProtection) this.#protecting.push(call);
  }

  /** The batch was written or dropped. */
  forget(): void {
    if (this.#protecting.length > 0) this.#protecting.length = 0;
  }

  /** Fails the calls of the batch that the node cannot serve. True: there were some. */
  refuse(): boolean {
    if ((this.features & Feature.PROTECT) !== 0) return false;
    const message = 'the node of this key is too old for the option protect: upgrade it; the write did not run';
    for (const call of this.#protecting) call.fail(new HengeError('UNSUPPORTED', message));
    return this.#protecting.length > 0;
  }
}
