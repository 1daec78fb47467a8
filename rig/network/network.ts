/**
 * Hosts with a TCP stack each, around a router that can block and impair their packets:
 *
 *   this process (local hosts) ── router ─┬─ host
 *                                   │     └─ host ...
 *                                 shaper
 *
 * The router and the hosts are network namespaces, joined by veth pairs. The router has routes to its hosts and no
 * others, so their packets cannot leave the machine, and networks do not see each other. Files are shared.
 */
import { spawnSync } from 'node:child_process';
import { isIP, isIPv6 } from 'node:net';
import { type Block, Firewall } from './firewall.js';
import type { Host, Path } from './host.js';
import { configure, makeNamespace, type Namespace, run } from './namespace.js';
import { type Impairment, Shaper } from './shaper.js';
import { acquireSubnet, releaseSubnet, type Subnet } from './subnet.js';

/** The router has the last address of the subnet. */
const ROUTER_NUMBER = 254;
const ROUTER_IPV6 = 'fe80::1';
/** A namespace inherits the machine's reverse-path filter, which would drop all that returns from the shaper. */
const FORWARD = `cd /proc/sys/net
  echo 1 >ipv4/ip_forward
  for devices in all default; do echo 0 >ipv4/conf/$devices/rp_filter; done
  if [ -d ipv6 ]; then echo 1 >ipv6/conf/all/forwarding; fi`;
/** Linux's default. A machine that is set to BBR would react differently to loss and to full queues. */
const CONGESTION_CONTROL = 'congctl cubic';

export interface NetworkOptions {
  /** A command that runs the shaper, such as `taskset -c 0`. It would otherwise preempt programs on any core. */
  readonly shaperPrefix?: readonly string[];
  /** The send buffer of each TCP socket, except on local hosts. By default it starts small, and grows with its use. */
  readonly sendBufferBytes?: number;
}

export class Network implements AsyncDisposable {
  readonly #namespaces: Namespace[] = [];
  readonly #firewall: Firewall;
  #shaper: Promise<Shaper> | undefined;
  #closing: Promise<void> | undefined;
  #lastNumber = 0;
  /** `sealed` has addresses that the caller chose, and `attached` has local hosts. */
  #kind: 'sealed' | 'attached' | undefined;

  private constructor(
    private readonly subnet: Subnet,
    private readonly router: Namespace,
    private readonly options: NetworkOptions,
  ) {
    run([...router.launcher, 'sh', '-ec', FORWARD]);
    configure(router.launcher, 'link set lo up');
    this.#firewall = new Firewall(router.launcher);
  }

  static async open(options: NetworkOptions = {}): Promise<Network> {
    return new Network(await acquireSubnet(), await makeNamespace(), options);
  }

  /** Adds a host with a device `eth0`. A network without local hosts takes any IPv4 or IPv6 address for it. */
  async addHost(chosenIp?: string): Promise<Host> {
    if (chosenIp !== undefined) {
      if (isIP(chosenIp) === 0) throw new RangeError(`'${chosenIp}' is no IP address`);
      this.#become('sealed');
    }
    const ip = chosenIp ?? this.#nextIp();
    const namespace = await makeNamespace();
    const { launcher } = namespace;
    const port = `port${this.#namespaces.push(namespace)}`;
    const gateway = isIPv6(ip) ? ROUTER_IPV6 : this.#gateway;
    this.#plug(launcher, 'eth0', port, gateway);
    const route = `route add default via ${gateway} dev eth0 onlink ${CONGESTION_CONTROL}`;
    configure(launcher, 'link set lo up', addAddress(ip, 'eth0'), route);
    configure(this.router.launcher, `route add ${ip} dev ${port}`);
    const { sendBufferBytes: bytes } = this.options;
    if (bytes !== undefined) run([...launcher, 'tee', '/proc/sys/net/ipv4/tcp_wmem'], `4096 ${bytes} ${bytes}`);
    return { ip, launcher };
  }

  /**
   * Gives this process, and programs without a launcher, an address in the network. Their connections come from the
   * first such address. Packets between two local hosts do not pass the router.
   */
  addLocalHost(): Host {
    const isFirst = this.#kind === undefined;
    this.#become('attached');
    const { device, prefix } = this.subnet;
    const ip = this.#nextIp();
    if (isFirst) this.#plug([], device, 'machine', this.#gateway);
    const route = `route add ${prefix}.0/24 via ${this.#gateway} dev ${device} onlink src ${ip} ${CONGESTION_CONTROL}`;
    configure([], addAddress(ip, device), ...(isFirst ? [route] : []));
    configure(this.router.launcher, `route add ${ip} dev machine`);
    return { ip, launcher: [] };
  }

  /** Blocks exactly these packets, in one step. All others pass again. */
  cut(blocks: readonly Block[]): void {
    this.#firewall.replace(blocks);
  }

  /** Ends all cuts. Impairments stay. */
  mend(): void {
    this.cut([]);
  }

  /** Replaces the impairment of each path, also for open connections. `{}` makes it sound again. */
  async shape(paths: readonly Path[], impairment: Impairment): Promise<void> {
    this.#shaper ??= Shaper.start(this.router.launcher, this.options.shaperPrefix ?? []);
    const shaper = await this.#shaper;
    for (const path of paths) await shaper.set(path, impairment);
  }

  /** The bytes that have arrived on a path so far, with their IP headers. */
  deliveredBytes(path: Path): number {
    return this.#firewall.deliveredBytes(path);
  }

  /** Also kills what still runs behind a launcher. */
  [Symbol.asyncDispose](): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await Promise.all(this.#namespaces.map((namespace) => namespace.release()));
    // The device would go with the router, but only later, and the subnet's next network needs its name.
    if (this.#kind === 'attached') configure([], `link del ${this.subnet.device}`);
    await this.router.release();
    releaseSubnet(this.subnet);
  }

  get #gateway(): string {
    return `${this.subnet.prefix}.${ROUTER_NUMBER}`;
  }

  #nextIp(): string {
    if (++this.#lastNumber >= ROUTER_NUMBER) throw new RangeError(`a network has at most ${ROUTER_NUMBER - 1} hosts`);
    return `${this.subnet.prefix}.${this.#lastNumber}`;
  }

  #become(kind: 'sealed' | 'attached'): void {
    this.#kind ??= kind;
    if (this.#kind === kind) return;
    throw new Error('a network cannot have both local hosts and chosen addresses: packets would leave the machine');
  }

  #plug(launcher: readonly string[], device: string, port: string, gateway: string): void {
    configure(launcher, `link add ${device} up type veth peer name ${port} netns ${this.router.pid}`);
    configure(this.router.launcher, `link set ${port} up`, addAddress(gateway, port));
  }
}

/** Why this process cannot open a network, if it cannot. */
export function obstacleToNetwork(): string | undefined {
  if (!worksInNamespace('true')) return 'this process may not make network namespaces';
  if (!worksInNamespace('ip link add type veth')) return 'ip (iproute2) is not installed, or the kernel has no veth';
  return worksInNamespace('nft add table inet trial') ? undefined : 'nft (nftables) is not installed, or does not work';
}

/** Why this process cannot open a network and shape it, if it cannot. */
export function obstacleToShaping(): string | undefined {
  const hasTun = worksInNamespace('ip tuntap add mode tun');
  return obstacleToNetwork() ?? (hasTun ? undefined : 'this process may not make TUN devices (/dev/net/tun)');
}

const worksInNamespace = (line: string): boolean => spawnSync('unshare', ['--net', ...line.split(' ')]).status === 0;

/** Duplicate address detection would keep an IPv6 address unusable for a second or two. */
const addAddress = (ip: string, device: string): string =>
  `address add ${ip} dev ${device}${isIPv6(ip) ? ' nodad' : ''}`;
