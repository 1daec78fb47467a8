/**
 * A network that can forget its connections, like a NAT: one proxy on loopback for each node. After `forget()` the old
 * connections stay open and carry nothing, while new ones work.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket, type TcpNetConnectOpts } from 'node:net';
import { Fleet } from '../../src/client/routing/fleet.js';
import { type ConnectOptions, Henge } from '../../src/index.js';

interface Passage {
  readonly sockets: readonly Socket[];
  carries: 'both' | 'requests' | 'nothing';
}

export class ForgetfulNetwork implements AsyncDisposable {
  /** By the port of their node. */
  readonly #proxies = new Map<number, Server>();
  readonly #passages: Passage[] = [];

  /** `addresses` are on 127.0.0.1. */
  static async before(addresses: readonly string[]): Promise<ForgetfulNetwork> {
    const network = new ForgetfulNetwork();
    for (const port of addresses.map((address) => Number(address.split(':')[1]))) {
      const proxy = createServer({ noDelay: true }, (client) => network.#pass(client, port));
      await once(proxy.listen(0, '127.0.0.1'), 'listening');
      network.#proxies.set(port, proxy);
    }
    return network;
  }

  /** Number of connections made so far. */
  get connections(): number {
    return this.#passages.length;
  }

  /** Makes a client whose connections all go through this network. */
  client(options: ConnectOptions): Henge {
    const seeds = [...this.#proxies.keys()].map((port) => `127.0.0.1:${port}`);
    return new Henge({ seeds, ...options }, (settings, events) => {
      const dial: typeof settings.dial = (endpoint) => {
        const proxy = this.#proxies.get((endpoint as TcpNetConnectOpts).port) as Server;
        return settings.dial({ ...endpoint, port: (proxy.address() as AddressInfo).port });
      };
      return new Fleet({ ...settings, dial }, events, () => Math.floor(performance.now()), Math.random);
    });
  }

  /** With `requests`, the nodes still get what is sent on old connections, and only their answers are lost. */
  forget(carries: 'requests' | 'nothing' = 'nothing'): void {
    for (const passage of this.#passages) if (passage.carries === 'both') passage.carries = carries;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#passages.flatMap(({ sockets }) => sockets)) socket.destroy();
    await Promise.all([...this.#proxies.values()].map((proxy) => once(proxy.close(), 'close')));
  }

  #pass(client: Socket, port: number): void {
    const node = connect({ host: '127.0.0.1', port, noDelay: true });
    const passage: Passage = { sockets: [client, node], carries: 'both' };
    this.#passages.push(passage);
    client.on('data', (bytes) => passage.carries !== 'nothing' && node.write(bytes));
    node.on('data', (bytes) => passage.carries === 'both' && client.write(bytes));
    client.on('error', () => client.destroy()).on('close', () => passage.carries === 'both' && node.destroy());
    node.on('error', () => node.destroy()).on('close', () => passage.carries === 'both' && client.destroy());
  }
}
