/** The errors for a node's refusals of PUBLISH and LISTEN. */

import { type ResponseFrame, Status } from '../../protocol/index.js';
import { HengeError, type HengeErrorCode } from '../base/errors.js';

/** The message serves if the node has sent none. */
const ERRORS: Readonly<Record<number, [code: HengeErrorCode, message: string]>> = {
  [Status.REFUSED]: ['REFUSED', 'the node refused the request'],
  [Status.TOO_LARGE]: ['VALUE_TOO_LARGE', 'the message is larger than the node accepts'],
  [Status.BUSY]: ['BUSY', 'the node is overloaded, or has too many subscriptions'],
};

export function refusalOf({ status, value }: ResponseFrame): HengeError {
  const [code, message] = ERRORS[status] ?? ['PROTOCOL', `the node answered with the status ${status}`];
  return new HengeError(code, value.toString() || message, { maybeApplied: status === Status.IN_DOUBT });
}

export const tooLargeError = (bytes: number, bytesMax: number): HengeError =>
  new HengeError('VALUE_TOO_LARGE', `a message has at most ${bytesMax} bytes here, not ${bytes}`);
