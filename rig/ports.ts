/**
 * TCP ports that stay free before their server starts, and while it is down.
 *
 * A process reserves a TCP port by binding the UDP port of the same number. The kernel grants that to one process at a
 * time, of any user, and takes it back when the process ends. The ports lie outside the ephemeral range, from which
 * outgoing connections and listeners on port 0 get theirs.
 */
import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { type EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';

export const LOOPBACK = '127.0.0.1';

/** The ports from `first` to `last`, both included. */
export interface PortRange {
  readonly first: number;
  readonly last: number;
}

/** `fetch` and browsers refuse some ports, the highest being 10,080 (Fetch Standard, "Port blocking"). */
const USABLE: PortRange = { first: 10_081, last: 65_535 };
/** Each reservation takes a file descriptor, so a run of hours gives up its oldest ones. */
const RESERVATIONS_MAX = 2_000;
/** Enough random draws even if nine ports of ten are taken. */
const DRAWS_MAX = 1_000;

export const PORTS = rangeOutside(ephemeralRange());

const reservations: Socket[] = [];

/** Reserves a port until this process ends. */
export const freePort = (): Promise<number> => freePorts(1);

/** Like freePort(), as HOST:PORT. */
export async function freeAddress(ip = LOOPBACK): Promise<string> {
  return `${ip.includes(':') ? `[${ip}]` : ip}:${await freePort()}`;
}

/** Reserves `count` consecutive ports, and resolves to the first. Tries the `preferred` first ports before others. */
export async function freePorts(count: number, preferred: readonly number[] = []): Promise<number> {
  for (let draw = 0; draw < DRAWS_MAX; draw++) {
    const first = preferred[draw] ?? randomInt(PORTS.first, PORTS.last - count + 2);
    const claims = await Promise.all(Array.from({ length: count }, (_, at) => reserve(first + at)));
    const granted = claims.filter((claim) => claim !== undefined);
    if (granted.length === count) {
      reservations.push(...granted);
      while (reservations.length > RESERVATIONS_MAX) reservations.shift()?.close();
      return first;
    }
    for (const claim of granted) claim.close();
  }
  throw new Error(`there are no ${count} consecutive free ports from ${PORTS.first} to ${PORTS.last}`);
}

/** The larger side of the ephemeral range. If that leaves too few ports, all usable ones. */
export function rangeOutside(ephemeral: PortRange): PortRange {
  const sizeOf = ({ first, last }: PortRange): number => last - first + 1;
  const below = { ...USABLE, last: ephemeral.first - 1 };
  const above = { ...USABLE, first: Math.max(USABLE.first, ephemeral.last + 1) };
  const larger = sizeOf(below) >= sizeOf(above) ? below : above;
  return sizeOf(larger) > RESERVATIONS_MAX ? larger : USABLE;
}

function ephemeralRange(): PortRange {
  try {
    const [first, last] = readFileSync('/proc/sys/net/ipv4/ip_local_port_range', 'utf8').split(/\s+/);
    return { first: Number(first), last: Number(last) };
  } catch {
    // The system does not tell. This covers the defaults of Linux, macOS and Windows.
    return { first: 32_768, last: 65_535 };
  }
}

/** Undefined if the port is reserved already, or some program listens on it. */
async function reserve(port: number): Promise<Socket | undefined> {
  const claim = createSocket('udp4').unref();
  const probe = createServer((socket) => socket.destroy());
  if ((await binds(claim.bind(port, LOOPBACK))) && (await binds(probe.listen(port, LOOPBACK)))) {
    await once(probe.close(), 'close');
    return claim;
  }
  claim.close();
  return undefined;
}

async function binds(socket: EventEmitter): Promise<boolean> {
  try {
    await once(socket, 'listening');
    return true;
  } catch (error) {
    // Windows returns EACCES for ports that it keeps for itself.
    if (['EADDRINUSE', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) return false;
    throw error;
  }
}
