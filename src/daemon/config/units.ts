/** How sizes, durations and addresses are written by people: `512mb`, `90s`, `127.0.0.1:7411`. */
import { isIPv6 } from 'node:net';
import { millisecondsOf } from '../../client/base/duration.js';

/** Two thousand in some countries, and a little over two in others. */
const AMBIGUOUS = /^[1-9]\d{0,2}\.\d{3}$/;
const GROUPED = /^[1-9]\d{0,2}([,_'’\s])\d{3}(\1\d{3})*(\.\d+)?$/;
const GROUPED_BY_DOTS = /^[1-9]\d{0,2}(\.\d{3})+(\.\d{3}|,\d+)$/;

/** A number without its thousands separators: `2,048`, `2 048`, `2_048`, `1.048.576`. Other text stays as it is. */
export function ungrouped(text: string): string {
  if (GROUPED.test(text)) return text.replace(/[^\d.]/g, '');
  return GROUPED_BY_DOTS.test(text) ? text.replaceAll('.', '').replace(',', '.') : text;
}

/**
 * Bytes of `512mb`, `1.5g`, `1,5 GB`, `65536` or `65,536`; undefined if the text is not a size. Units are powers of
 * 1,024. A comma before three digits separates thousands.
 */
export function parseSize(text: string): number | undefined {
  const [, written = '', letter = ''] = /^(\d.*?)\s*([kmgt]?)i?(?:b|bytes?)?$/.exec(text.trim().toLowerCase()) ?? [];
  if (letter === '' && AMBIGUOUS.test(written)) return undefined;
  const count = letter === '' ? ungrouped(written) : ungrouped(written).replace(/^(0(?=,)|\d+(?=,\d\d?$)),/, '$1.');
  if (!/^\d+(\.\d+)?$/.test(count)) return undefined;
  return Math.floor(Number(count) * 1_024 ** ['', 'k', 'm', 'g', 't'].indexOf(letter));
}

/** What to write in place of a whole number such as `2.048`. Undefined if the text is not of that kind. */
export function sizeAdvice(text: string): string | undefined {
  const digits = text.trim().replace(/\s*(b|bytes?)$/i, '');
  if (!AMBIGUOUS.test(digits)) return undefined;
  return `the dot may mark decimals or thousands: write ${digits.replace('.', '')} if that is meant`;
}

/**
 * Milliseconds of `0`, `500ms`, `90s`, `5m`, `1h` or `1d`; undefined if the text is not a duration. Nor
 * is a bare `5`: half of its writers mean seconds, the other half milliseconds.
 */
export function parseDuration(text: string): number | undefined {
  if (text.trim() === '0') return 0;
  const milliseconds = millisecondsOf(text.replaceAll(' ', ''));
  return Number.isNaN(milliseconds) ? undefined : Math.floor(milliseconds);
}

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
export function groupsOf(address: string): readonly string[] {
  const [before = [], after = []] = address.split('::').map((part) => part.split(':').filter((group) => group !== ''));
  const left = address.includes('::') ? Array<string>(8 - before.length - after.length).fill('0') : [];
  return [...before, ...left, ...after];
}
