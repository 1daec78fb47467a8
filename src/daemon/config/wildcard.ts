/** Makes a listener on a wildcard agree with the address that the node advertises for it. */

import { type HostPort, isWildcard } from '../../formats/addresses.js';
import { isLinkLocal, reachableAddress } from './machine.js';

/**
 * The address to listen on. `0.0.0.0` takes only IPv4, so it becomes `::` where the node advertises IPv6. A node
 * without authentication is never opened to more networks than it was told.
 */
export function reachable(listener: HostPort, isInsecure: boolean, warn: (message: string) => void): HostPort {
  const advertised = (isWildcard(listener.host) && reachableAddress()) || '';
  if (isLinkLocal(advertised)) {
    warn(`the node advertises ${advertised}, which works only on its own link; use --advertise and --advertise-http`);
  }
  if (listener.host !== '0.0.0.0' || !advertised.includes(':')) return listener;
  const outcome = isInsecure ? 'but 0.0.0.0 takes only IPv4' : 'so it listens on IPv6 too';
  warn(`the node advertises ${advertised}, ${outcome}; write [::]:${listener.port}`);
  return isInsecure ? listener : { ...listener, host: '::' };
}
