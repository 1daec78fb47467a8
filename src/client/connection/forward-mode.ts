/** The option `forward`: when a client reaches members through its seeds (forwarding.ts). */

import { shown } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';

export const FORWARD_MODES = ['auto', 'always', 'never'] as const;

/**
 * When a seed forwards requests to other members: for members that the client cannot reach ('auto'), for all members
 * ('always'), or for none ('never').
 */
export type ForwardMode = (typeof FORWARD_MODES)[number];

/** @throws HengeError INVALID_ARGUMENT */
export function parseForward(option: unknown, inUrl?: ForwardMode): ForwardMode {
  const mode = FORWARD_MODES.find((one) => one === (option ?? inUrl ?? 'auto'));
  if (mode === undefined) throw wrongArgument(`forward must be 'auto', 'always' or 'never', not ${shown(option)}`);
  if (inUrl === undefined || inUrl === mode) return mode;
  throw wrongArgument('the URL and the options have a different forward; give it once');
}
