/** Reads and checks the machines on the command line of `henge init`: `NAME=HOST[:PORT]`. It asks no name server. */
import { BlockList, isIP, isIPv6 } from 'node:net';
import { NodeName } from '../../cluster/index.js';
import { formatHostPort, type HostPort, parseHostPort } from '../../formats/addresses.js';
import { UsageError } from '../command.js';

export interface Address extends HostPort {
  readonly name: string;
}

export const PORTS = { data: 7411, http: 7480, redis: 6379, etcd: 2379, etcdPeer: 2380 } as const;

/** A machine's folder stands beside the cluster's own files. */
const RESERVED_NAME = /^secret$|\.(crt|key|env|json|new)$/i;
/** The last label has a letter, so that `10.0.1` and `10.0.0.256` are no host names. */
const HOST_NAME =
  /^(?=.{1,253}$)(?:[a-z\d](?:[\w-]{0,61}[a-z\d])?\.)*(?!(?:\d+|0x[\da-f]+)$)[a-z\d](?:[\w-]{0,61}[a-z\d])?$/;

const LOOPBACK = subnets('127.0.0.0/8', '::1/128');
/** Wildcards, multicast, broadcast, and IPv6 link-local addresses, which need the name of an interface. */
const NO_MACHINE = subnets('0.0.0.0/8', '224.0.0.0/4', '255.255.255.255/32', '::/128', 'ff00::/8', 'fe80::/10');

/** @throws UsageError */
export function parseMachine(word: string): Address {
  const [, name, address] = /^([^=]*)=(.*)$/s.exec(word) ?? [];
  if (name === undefined || address === undefined) {
    throw new UsageError(`'${word}' is not a machine: write NAME=ADDRESS, such as a=10.0.0.1.`);
  }
  if (!NodeName.safeParse(name).success) {
    const rule = 'use up to 63 letters, digits, dots, dashes and underscores, and begin with a letter or digit';
    throw new UsageError(`'${name}' cannot be a machine's name: ${rule}.`);
  }
  if (RESERVED_NAME.test(name)) throw new UsageError(`'${name}' cannot be a machine's name: it is kept for a file.`);
  const { host: written, port } = splitPort(address);
  const host = canonicalHost(written);
  if (written === '*' || (host !== undefined && isIn(NO_MACHINE, host))) {
    throw new UsageError(`${word}: give the address at which other machines reach ${name}, not ${written}.`);
  }
  if (host === undefined || port === 0) {
    throw new UsageError(
      `${word}: write a host name or an IP address, and if you like a port: HOST:7411, [IPV6]:7411.`,
    );
  }
  const [use] = Object.entries(PORTS).find(([, each]) => each === port) ?? ['data'];
  if (use !== 'data') throw new UsageError(`${word}: port ${port} is kept for HTTP, Redis clients or etcd.`);
  return { name, host, port };
}

/** Checks the machines of one cluster against each other. @throws UsageError */
export function checkTogether(machines: readonly Address[]): void {
  for (const [at, { name, host }] of machines.entries()) {
    const earlier = machines.slice(0, at);
    // Some file systems would give `a` and `A` one folder.
    if (earlier.some((other) => other.name.toLowerCase() === name.toLowerCase())) {
      throw new UsageError(`Two machines have the name ${name}.`);
    }
    if (machines.length > 1 && (isIn(LOOPBACK, host) || /(^|\.)localhost$/.test(host))) {
      const advice = 'For several nodes on one machine, use henge dev.';
      throw new UsageError(`${name}=${host} is a loopback address, which other machines cannot reach. ${advice}`);
    }
    const twin = earlier.find((other) => other.host === host);
    if (twin !== undefined) throw new UsageError(`${twin.name} and ${name} both have the address ${host}.`);
  }
}

export const hostWith = ({ host }: Pick<Address, 'host'>, port: number): string => formatHostPort({ host, port });

function splitPort(address: string): HostPort {
  const hasPort = !isIPv6(address) && address.includes(':');
  const given = hasPort ? parseHostPort(address) : undefined;
  return given ?? { host: address.replace(/^\[(.*:.*)\]$/, '$1'), port: PORTS.data };
}

/** One spelling for each address, so that duplicates show. Undefined if the text is no host. */
function canonicalHost(text: string): string | undefined {
  if (isIP(text) === 4) return text;
  if (isIPv6(text)) {
    const host = URL.parse(`http://[${text}]`)?.hostname.slice(1, -1);
    const [, high, low = ''] = /^::ffff:(\w+):(\w+)$/.exec(host ?? '') ?? [];
    return high === undefined ? host : Buffer.from(high.padStart(4, '0') + low.padStart(4, '0'), 'hex').join('.');
  }
  const name = text.toLowerCase().replace(/\.$/, '');
  return HOST_NAME.test(name) ? name : undefined;
}

function isIn(list: BlockList, host: string): boolean {
  return isIP(host) !== 0 && list.check(host, isIPv6(host) ? 'ipv6' : 'ipv4');
}

function subnets(...ranges: readonly string[]): BlockList {
  const list = new BlockList();
  for (const [network = '', bits] of ranges.map((range) => range.split('/'))) {
    list.addSubnet(network, Number(bits), isIPv6(network) ? 'ipv6' : 'ipv4');
  }
  return list;
}
