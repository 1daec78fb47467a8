/** Parses, formats and classifies network addresses such as `127.0.0.1:7411`. */
import { isIPv6 } from 'node:net';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** `HOST:PORT`, `[IPV6]:PORT`, or a port alone on 127.0.0.1; undefined when it is neither. */
export function parseHostPort(text: string): HostPort | undefined {
  const match = /^(?:(?:\[([0-9a-f:.]+)\]|([^\s:[\]]+)):)?(\d{1,5})$/i.exec(text.trim());
  const port = Number(match?.[3]);
  if (!match || port > 65_535) return undefined;
  return { host: match[1] ?? match[2] ?? '127.0.0.1', port };
}

export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Whether packets to this host cannot come from another machine. A name is believed only if it is `localhost`. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127\.\d+\.\d+\.\d+$/.test(host);
}

export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::' || host === '*';
}

/** The first half of an IPv6 address, which names a network: one caller has all its addresses. Others stay whole. */
export function networkOf(address: string): string {
  return !isIPv6(address) || address.startsWith('::ffff:') ? address : groupsOf(address).slice(0, 4).join(':');
}

/** The eight groups of an IPv6 address that has no IPv4 part. */
function groupsOf(address: string): readonly string[] {
  const [before = [], after = []] = address.split('::').map((part) => part.split(':').filter((group) => group !== ''));
  const left = address.includes('::') ? Array<string>(8 - before.length - after.length).fill('0') : [];
  return [...before, ...left, ...after];
}
