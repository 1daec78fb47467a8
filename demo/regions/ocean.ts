/** The network between the example's regions: TCP proxies that delay all bytes, and can be cut. It needs no root. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

export const ONE_WAY_MS = 40;

export class Ocean implements Disposable {
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #isCut = false;

  get isCut(): boolean {
    return this.#isCut;
  }

  /** Resolves to a URL that leads to these nodes. Clients must not go around the proxies, so they let nodes forward. */
  async urlOf(seeds: readonly string[]): Promise<string> {
    const addresses = await Promise.all(seeds.map((seed) => this.#listen(new URL(`tcp://${seed}`))));
    return `henge://${addresses.join(',')}?forward=always`;
  }

  cut(): void {
    this.#isCut = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  heal(): void {
    this.#isCut = false;
  }

  [Symbol.dispose](): void {
    this.cut();
    for (const server of this.#servers) server.close();
  }

  async #listen({ hostname: host, port }: URL): Promise<string> {
    const server = createServer({ noDelay: true }, (near) => {
      if (this.#isCut) return void near.destroy();
      const far = connect({ host, port: Number(port), noDelay: true });
      this.#forward(near, far);
      this.#forward(far, near);
    });
    this.#servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /** Timers of equal length fire in order. Nodes and clients limit what is under way. */
  #forward(from: Socket, to: Socket): void {
    this.#sockets.add(from);
    from.on('data', (chunk) => setTimeout(() => to.write(chunk), ONE_WAY_MS));
    // `close` follows every error, and ends the other connection too.
    from.on('error', () => {});
    from.on('close', () => {
      this.#sockets.delete(from);
      setTimeout(() => to.destroySoon(), ONE_WAY_MS);
    });
  }
}
