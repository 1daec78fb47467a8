/**
 * Subnets of 198.18.0.0/15, which RFC 2544 reserves for tests. A process claims one by adding an `unreachable` route
 * for it, which the kernel lets only one process do. The route stays until the process ends. Without it, a client that
 * outlives its network would send its packets to the machine's default gateway.
 */
import { randomInt } from 'node:crypto';
import { startKeeper } from './keeper.js';

const SUBNETS = 512;
/** A server that a killed run left on a local host still dials its peers, so the route waits for its end too. */
const KEEP = `
  trap '' PIPE
  for prefix; do
    route="unreachable $prefix.0/24 metric 1000"
    error=$(ip route add $route 2>&1) || continue
    echo $prefix
    read -r _
    while [ -n "$(ss --no-header --listening --tcp --numeric src $prefix.0/24)" ]; do sleep 1; done
    ip link del rig$prefix
    exec ip route del $route
  done
  echo "no subnet is free: $error" >&2`;

export interface Subnet {
  /** The first three numbers of its addresses. */
  readonly prefix: string;
  /** The name for a device that leads there from the machine's own namespace. */
  readonly device: string;
}

/** Claimed by this process, and not in use. */
const idle: Subnet[] = [];

export async function acquireSubnet(): Promise<Subnet> {
  return idle.pop() ?? claim();
}

export function releaseSubnet(subnet: Subnet): void {
  idle.push(subnet);
}

async function claim(): Promise<Subnet> {
  const first = randomInt(SUBNETS);
  const numbers = Array.from({ length: SUBNETS }, (_, step) => (first + step) % SUBNETS);
  const prefixes = numbers.map((number) => `198.${18 + (number >> 8)}.${number & 255}`);
  const { greeting: prefix } = await startKeeper('sh', '-c', KEEP, 'sh', ...prefixes);
  return { prefix, device: `rig${prefix}` };
}
