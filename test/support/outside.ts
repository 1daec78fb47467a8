/** Clients outside their cluster's network, which get in through proxies. */

import type { FaultProxy } from '../../rig/network/index.js';
import { endpointOf } from '../../src/client/base/address.js';
import type { Dial } from '../../src/client/connection/secure.js';
import { RequestRouter } from '../../src/client/routing/request-router.js';
import { type ConnectOptions, Henge } from '../../src/index.js';

/** A client whose connections to an address end up at `routeOf(address)`. */
export function clientOutside(routeOf: (address: string) => string, options: ConnectOptions): Henge {
  return new Henge(options, (settings, events) => {
    const dial: Dial = (to) =>
      settings.dial('port' in to ? { ...to, ...endpointOf(routeOf(`${to.host}:${to.port}`)) } : to);
    return new RequestRouter({ ...settings, dial }, events, () => Math.floor(performance.now()), Math.random);
  });
}

/** A client that reaches each node only through the proxy whose target it is. */
export function clientThrough(proxies: readonly FaultProxy[], options: ConnectOptions = {}): Henge {
  const routes = new Map(proxies.map(({ target, address }) => [String(target), address]));
  return clientOutside((address) => routes.get(address) as string, { seeds: [...routes.keys()], ...options });
}
