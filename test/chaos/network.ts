/**
 * A separate network for each node, joined by a router that can cut every connection, in one direction or in both:
 *
 *   clients .1 ─┐
 *               ├─ router ─┬─ node a .11
 *   registry .2 ┘          ├─ node b .12 ...
 *
 * The router silently drops the packets of a connection that is cut, as in a real partition. Clients and the registry
 * stay on the host, with an address each. All addresses are from 198.18.0.0/15, which is reserved for tests like this.
 */
import { spawnSync } from 'node:child_process';

const NFT_TABLE = 'chaos';
let networksMade = 0;

/** A node's name, `clients` or `registry`. */
export type Host = string;
/** With a port, only packets to it are dropped, so connections that `to` opens still work. */
export type Way = readonly [from: Host, to: Host, port?: number];

export class Network implements Disposable {
  readonly #id = `${process.pid}x${networksMade++}`;
  readonly #subnet = `198.19.${(process.pid + networksMade * 7) % 256}`;
  readonly #router = `henge-r${this.#id}`;
  /** The host's end of the virtual cable to the router. */
  readonly #device = `hc${this.#id}`;
  readonly #addresses = new Map<Host, string>();
  readonly #namespaces: string[] = [];
  readonly #remove = (): void => {
    run('ip', ['link', 'del', this.#device]);
    for (const namespace of [...this.#namespaces, this.#router]) run('ip', ['netns', 'del', namespace]);
  };

  constructor() {
    process.once('exit', this.#remove);
    ip('netns', 'add', this.#router);
    must('ip', ['netns', 'exec', this.#router, 'sysctl', '-qw', 'net.ipv4.ip_forward=1']);
    ip('link', 'add', 'name', this.#device, 'type', 'veth', 'peer', 'name', 'host', 'netns', this.#router);
    this.#openPort('host');
    ip('link', 'set', this.#device, 'up');
    for (const [host, end] of [
      ['clients', 1],
      ['registry', 2],
    ] as const) {
      ip('address', 'add', `${this.#subnet}.${end}/32`, 'dev', this.#device);
      this.#lead(host, `${this.#subnet}.${end}`, 'host');
    }
    const source = this.addressOf('clients');
    ip('route', 'add', `${this.#subnet}.0/24`, 'via', this.#gateway, 'dev', this.#device, 'onlink', 'src', source);
    this.cut([]);
  }

  get #gateway(): string {
    return `${this.#subnet}.254`;
  }

  addressOf(host: Host): string {
    const address = this.#addresses.get(host);
    if (address === undefined) throw new RangeError(`the network has no host ${host}`);
    return address;
  }

  /** Adds a host and returns the command prefix that runs a program on it. */
  addNode(name: Host): readonly string[] {
    const namespace = `henge-${name}${this.#id}`;
    const port = `node-${this.#namespaces.length}`;
    const address = `${this.#subnet}.${11 + this.#namespaces.length}`;
    this.#namespaces.push(namespace);
    ip('netns', 'add', namespace);
    ip('-n', this.#router, 'link', 'add', 'name', port, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace);
    this.#openPort(port);
    for (const device of ['lo', 'eth0']) ip('-n', namespace, 'link', 'set', device, 'up');
    ip('-n', namespace, 'address', 'add', `${address}/32`, 'dev', 'eth0');
    ip('-n', namespace, 'route', 'add', 'default', 'via', this.#gateway, 'dev', 'eth0', 'onlink');
    this.#lead(name, address, port);
    return ['ip', 'netns', 'exec', namespace];
  }

  /** Cuts exactly these connections, in one step; all others work again. */
  cut(ways: readonly Way[]): void {
    const rules = ways.map(([from, to, port]) => {
      const hosts = `ip saddr ${this.addressOf(from)} ip daddr ${this.addressOf(to)}`;
      return port === undefined ? `${hosts} drop` : `${hosts} tcp dport ${port} drop`;
    });
    const chain = ['chain ways {', 'type filter hook forward priority 0; policy accept;', ...rules, '}'];
    const table = `table inet ${NFT_TABLE}`;
    const text = [`${table} {`, '}', `delete ${table}`, `${table} {`, ...chain, '}', ''].join('\n');
    must('ip', ['netns', 'exec', this.#router, 'nft', '-f', '-'], text);
  }

  [Symbol.dispose](): void {
    this.#remove();
    process.off('exit', this.#remove);
  }

  #openPort(port: string): void {
    ip('-n', this.#router, 'address', 'add', `${this.#gateway}/32`, 'dev', port);
    ip('-n', this.#router, 'link', 'set', port, 'up');
  }

  #lead(host: Host, address: string, port: string): void {
    this.#addresses.set(host, address);
    ip('-n', this.#router, 'route', 'add', `${address}/32`, 'dev', port);
  }
}

/** The connections between one host and each of the others, in both directions. */
export function around(host: Host, others: readonly Host[]): Way[] {
  return others.flatMap((other): Way[] => [
    [host, other],
    [other, host],
  ]);
}

const ip = (...words: readonly string[]): void => must('ip', words);

function must(command: string, words: readonly string[], input = ''): void {
  const { status, stderr } = run(command, words, input);
  if (status !== 0) throw new Error(`${command} ${words.join(' ')}: ${stderr}`);
}

function run(command: string, words: readonly string[], input = '') {
  return spawnSync(command, words, { encoding: 'utf8', input });
}
