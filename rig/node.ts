/** A node: a daemon with a name, arguments and reserved ports. All three stay the same when it is started again. */
import { Daemon } from './daemon.js';
import { MAIN } from './paths.js';
import { freeAddress } from './ports.js';

/** The cheapest node. Each further worker is another process to start. */
export const SMALL: readonly string[] = ['--memory=32mb', '--workers=1'];

export interface NodeOptions {
  /** The `henge` command of a release; this clone's by default. */
  readonly main?: string | undefined;
  /** The host that runs the node, and on whose address it listens; this machine's loopback device by default. */
  readonly host?: { readonly ip: string; readonly launcher: readonly string[] } | undefined;
  /** Runs the rest of its arguments on that host, such as `taskset -c 0`. */
  readonly command?: readonly string[] | undefined;
  /** Further environment variables. */
  readonly environment?: Readonly<Record<string, string>> | undefined;
  /** HOST:PORT of the data port and of the HTTP port; newly reserved ports by default. */
  readonly address?: string | undefined;
  readonly httpAddress?: string | undefined;
  /** Gives the address at which others reach a node that listens on this one, such as that of a proxy. */
  readonly advertised?: ((address: string) => Promise<string>) | undefined;
  /** How long the node may take to start. */
  readonly startMs?: number | undefined;
  /** Further arguments of `henge serve`. They override all others. */
  readonly words?: readonly string[] | undefined;
}

type Plan = NodeOptions & {
  readonly address: string;
  readonly httpAddress: string;
  readonly words: readonly string[];
};

export class Node extends Daemon {
  readonly #plan: Plan;
  /** The node will not be started again. */
  isGone = false;

  protected constructor(
    readonly name: string,
    plan: Plan,
  ) {
    super();
    this.#plan = plan;
  }

  /** Makes a node without starting it. */
  static async create(name: string, options: NodeOptions): Promise<Node> {
    const address = options.address ?? (await freeAddress(options.host?.ip));
    const httpAddress = options.httpAddress ?? (await freeAddress(options.host?.ip));
    const words = [
      ...[`--name=${name}`, `--listen=${address}`, `--http=${httpAddress}`],
      ...(options.advertised ? [`--advertise=${await options.advertised(address)}`] : []),
      ...(options.words ?? []),
    ];
    return new Node(name, { ...options, address, httpAddress, words });
  }

  /** All arguments of its `henge serve`. */
  get words(): readonly string[] {
    return this.#plan.words;
  }

  override get address(): string {
    return this.hasServed ? super.address : this.#plan.address;
  }

  override get http(): string {
    return this.hasServed ? super.http : `http://${this.#plan.httpAddress}`;
  }

  /** Resolves when the node serves. `main` chooses the build for this start. */
  start(main?: string): Promise<void> {
    return this.launch(main).ready(this.#plan.startMs);
  }

  /** Like start(), without waiting until the node serves. */
  launch(main = this.#plan.main ?? MAIN): this {
    const { host, command = [], environment } = this.#plan;
    this.spawn([...(host?.launcher ?? []), ...command, process.execPath, main, 'serve', ...this.words], environment);
    return this;
  }

  /**
   * Reads a metric. `name` includes the labels, if any, exactly as Prometheus writes them. A node with users needs
   * `login`, as NAME:PASSWORD.
   */
  async metric(name: string, login = ''): Promise<number> {
    const headers = { authorization: `Basic ${Buffer.from(login).toString('base64')}` };
    const text = await (await fetch(`${this.http}/metrics`, { headers })).text();
    const line = text.split('\n').find((candidate) => candidate.startsWith(`${name} `));
    return Number(line?.slice(name.length + 1));
  }
}
