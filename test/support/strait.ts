/** A stretch of network between two regions that a test can cut. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** A TCP proxy in front of one node, which forwards to the others. */
export class Strait implements Disposable {
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((socket) => this.#pass(socket));
  #isCut = false;

  private constructor(
    /** HOST:PORT */
    public target: string,
  ) {}

  static async open(target: string, host = '127.0.0.1'): Promise<Strait> {
    const strait = new Strait(target);
    await once(strait.#server.listen(0, host), 'listening');
    return strait;
  }

  get address(): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `${address}:${port}`;
  }

  get url(): string {
    return `henge://${this.address}?forward=always`;
  }

  cut(): void {
    this.#isCut = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  mend(): void {
    this.#isCut = false;
  }

  [Symbol.dispose](): void {
    this.cut();
    this.#server.close();
  }

  #pass(near: Socket): void {
    if (this.#isCut) return void near.destroy();
    const [host, port] = this.target.split(':');
    const far = connect(Number(port), host as string);
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(from);
      from.setNoDelay().pipe(to);
      from.on('error', () => {});
      from.on('close', () => this.#sockets.delete(from) && to.destroy());
    }
  }
}
