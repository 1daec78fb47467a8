/** Clients outside their cluster's network, and the load balancers and mapped ports through which they get in. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { endpointOf } from '../../src/client/base/address.js';
import type { Dial } from '../../src/client/connection/secure.js';
import { Fleet } from '../../src/client/routing/fleet.js';
import { type ConnectOptions, Henge } from '../../src/index.js';

export interface Passage extends Disposable {
  readonly address: string;
  /** Breaks all connections. */
  cut(): void;
}

/** Passes connections to the targets in turn. Without a target, it accepts them and stays silent. */
export async function proxyTo(targets: readonly string[] | (() => readonly string[]), port = 0): Promise<Passage> {
  const sockets = new Set<Socket>();
  let turn = 0;
  const server = createServer({ noDelay: true }, (near) => {
    sockets.add(near.on('error', () => undefined));
    const all = typeof targets === 'function' ? targets() : targets;
    const target = all[turn++ % all.length];
    if (target === undefined) return;
    const far = connect({ ...endpointOf(target), noDelay: true }).on('error', () => undefined);
    near.on('close', () => far.destroy()).pipe(far);
    far.on('close', () => near.end()).pipe(near);
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const cut = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  const close = (): void => {
    server.close();
    cut();
  };
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, cut, [Symbol.dispose]: close };
}

/** A client whose connections to an address end up at `routeOf(address)`. */
export function clientOutside(routeOf: (address: string) => string, options: ConnectOptions): Henge {
  return new Henge(options, (settings, events) => {
    const dial: Dial = (to) =>
      settings.dial('port' in to ? { ...to, ...endpointOf(routeOf(`${to.host}:${to.port}`)) } : to);
    return new Fleet({ ...settings, dial }, events, () => Math.floor(performance.now()), Math.random);
  });
}
