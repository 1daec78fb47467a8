/**
 * A TCP proxy that can refuse, break, forget, delay and filter connections. Without a fault it is a mapped port or a
 * load balancer. It needs no privilege, but TCP itself sees a sound link: for faults of packets, use network.ts.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, isIPv6, type Socket } from 'node:net';
import { endpointOf } from '../../src/client/base/address.js';
import { Flow, type Verdict } from './flow.js';

/** Addresses that get the connections in turn. Without one, the proxy accepts connections and stays silent. */
type Target = string | readonly string[] | (() => readonly string[]);
/** `request` is from the side that connected. */
type Direction = 'request' | 'response';

export interface Chunk {
  readonly bytes: Buffer;
  readonly direction: Direction;
  /** Connections are numbered from 0. */
  readonly connection: number;
}

export interface ProxyOptions {
  /** The default is 127.0.0.1. */
  readonly host?: string | undefined;
  /** The default is a free port. */
  readonly port?: number;
  /** In each direction. */
  readonly delayMs?: number;
  /** Replaces `setTimeout`, which counts whole milliseconds. */
  readonly timer?: (run: () => void, delayMs: number) => void;
}

export class FaultProxy implements Disposable {
  /** May be changed at any time. */
  readonly delayMs: Record<Direction, number>;
  /** Decides on each chunk as it arrives. */
  filter: (chunk: Chunk) => Verdict = () => 'pass';
  readonly #server = createServer({ noDelay: true }, (client) => this.#accept(client));
  readonly #sockets = new Set<Socket>();
  readonly #flows = new Map<Flow, Direction>();
  #address = '';
  #connections = 0;
  #isCut = false;

  private constructor(
    /** A change applies to new connections. */
    public target: Target,
    private readonly options: ProxyOptions,
  ) {
    this.delayMs = { request: options.delayMs ?? 0, response: options.delayMs ?? 0 };
  }

  static async open(target: Target, options: ProxyOptions = {}): Promise<FaultProxy> {
    const proxy = new FaultProxy(target, options);
    await once(proxy.#server.listen(options.port ?? 0, options.host ?? '127.0.0.1'), 'listening');
    const { address, port } = proxy.#server.address() as AddressInfo;
    proxy.#address = `${isIPv6(address) ? `[${address}]` : address}:${port}`;
    return proxy;
  }

  /** HOST:PORT */
  get address(): string {
    return this.#address;
  }

  /** The number of connections let in so far. */
  get connections(): number {
    return this.#connections;
  }

  /** The number of open connections whose bytes wait for `release()`, counted for each direction. */
  get held(): number {
    return [...this.#flows.keys()].filter(({ isHeld }) => isHeld).length;
  }

  /** Breaks the open connections. New ones work. */
  disconnect(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Breaks the open connections, and each new one until `mend()`. */
  cut(): void {
    this.#isCut = true;
    this.disconnect();
  }

  mend(): void {
    this.#isCut = false;
  }

  /**
   * Acts like a NAT that lost its table: open connections stay open and carry nothing, while new ones work. With
   * `requests`, only their responses are lost.
   */
  forget(carries: 'requests' | 'nothing' = 'nothing'): void {
    for (const [flow, direction] of this.#flows) {
      flow.restrict(direction === 'request' && carries === 'requests' ? 'bytes' : 'nothing');
    }
  }

  /** Passes on all that the filter has held. */
  release(): void {
    for (const flow of this.#flows.keys()) flow.release();
  }

  [Symbol.dispose](): void {
    this.cut();
    this.#server.close();
  }

  #accept(client: Socket): void {
    if (this.#isCut) return void client.destroy();
    this.#track(client);
    const connection = this.#connections++;
    const targets = typeof this.target === 'function' ? this.target() : [this.target].flat();
    const target = targets[connection % targets.length];
    if (target === undefined) return;
    const server = connect({ ...endpointOf(target), noDelay: true });
    this.#track(server);
    this.#forward(client, server, { connection, direction: 'request' });
    this.#forward(server, client, { connection, direction: 'response' });
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    // `close` follows every error, and the flow passes it on.
    socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket));
  }

  #forward(source: Socket, target: Socket, { connection, direction }: Omit<Chunk, 'bytes'>): void {
    // Open sockets keep the process alive for as long as a timer matters.
    const { timer = (run, delayMs) => setTimeout(run, delayMs).unref() } = this.options;
    const flow = new Flow(source, target, {
      judge: (bytes) => this.filter({ bytes, direction, connection }),
      delay: (run) => (this.delayMs[direction] === 0 ? run() : timer(run, this.delayMs[direction])),
    });
    this.#flows.set(flow, direction);
    target.on('close', () => this.#flows.delete(flow));
  }
}

/** The URL of a cluster behind proxies. Its clients let nodes forward, so that no call goes around the proxies. */
export function urlThrough(...proxies: readonly FaultProxy[]): string {
  return `henge://${proxies.map(({ address }) => address).join()}?forward=always`;
}
