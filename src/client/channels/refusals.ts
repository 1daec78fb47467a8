/** The errors for a node's refusals of PUBLISH and LISTEN. */

import { type ResponseFrame, Status } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';

export function refusalOf({ status, value }: ResponseFrame): HengeError {
  const sentence = value.toString();
  switch (status) {
    case Status.REFUSED:
      return new HengeError('REFUSED', sentence || 'the node refused the request');
    case Status.TOO_LARGE:
      return new HengeError('VALUE_TOO_LARGE', sentence || 'the message is larger than the node accepts');
    case Status.BUSY:
      return new HengeError('BUSY', sentence || 'the node is overloaded, or has too many subscriptions');
    default:
      return new HengeError('PROTOCOL', sentence || `the node answered with the status ${status}`, {
        maybeApplied: status === Status.IN_DOUBT,
      });
  }
}

export const tooLargeError = (bytes: number, bytesMax: number): HengeError =>
  new HengeError('VALUE_TOO_LARGE', `a message has at most ${bytesMax} bytes here, not ${bytes}`);
