/** The memory, processors and addresses that this machine, or the control group of this process, offers a node. */
import { readFileSync } from 'node:fs';
import { availableParallelism, freemem, networkInterfaces, totalmem } from 'node:os';
import { join } from 'node:path';

const CGROUPS = '/sys/fs/cgroup';
const UNLIMITED = Number.POSITIVE_INFINITY;
/** 169.254.0.0/16 (RFC 3927) and fe80::/10 (RFC 4291): no router passes them on. */
const LINK_LOCAL = /^(169\.254\.|fe[89ab][0-9a-f]:)/i;

export function memoryLimit(): number {
  // Without a limit the kernel says an absurdly high one, or none.
  return Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem());
}

/** Bytes of memory, under the tightest of all limits. Page cache counts as free, because the kernel gives it back. */
export interface MemoryRoom {
  readonly limit: number;
  readonly free: number;
  /** In use by files in memory and other shared memory. */
  readonly shared: number;
  /** Free swap that this process may use. */
  readonly swap: number;
}

/** The room that the machine, and the control group of this process and its parents in v1 and v2, leave. */
export function memoryRoom(
  root = CGROUPS,
  membership = textOf('/proc/self/cgroup'),
  meminfo = textOf('/proc/meminfo'),
): MemoryRoom {
  const bytesOf = (name: string): number | undefined => {
    const kibibytes = figureIn(meminfo, `${name}:`);
    return kibibytes === undefined ? undefined : kibibytes * 1_024;
  };
  const machine = {
    limit: bytesOf('MemTotal') ?? totalmem(),
    free: bytesOf('MemAvailable') ?? freemem(),
    shared: bytesOf('Shmem') ?? 0,
    swap: bytesOf('SwapFree') ?? 0,
  };
  const rooms = [
    machine,
    ...version2Groups(root, membership).map(version2Room),
    ...version1Groups(root, membership, 'memory').map(version1Room),
  ];
  const { free, shared } = rooms.reduce((tightest, room) => (room.free < tightest.free ? room : tightest));
  const least = (figure: 'limit' | 'swap'): number => Math.max(0, Math.min(...rooms.map((room) => room[figure])));
  return { limit: least('limit'), free: Math.max(0, free), shared, swap: least('swap') };
}

function version2Room(folder: string): MemoryRoom {
  const stat = textOf(join(folder, 'memory.stat'));
  const [limit, shared] = [limitIn(folder, 'memory.max'), figureIn(stat, 'shmem') ?? 0];
  const swap = limitIn(folder, 'memory.swap.max') - Number(textOf(join(folder, 'memory.swap.current')));
  return { limit, free: limit - (figureIn(stat, 'anon') ?? 0) - shared, shared, swap };
}

function version1Room(folder: string): MemoryRoom {
  const stat = textOf(join(folder, 'memory.stat'));
  // These two include the parents that a container cannot see. The second is for memory and swap together.
  const limit = figureIn(stat, 'hierarchical_memory_limit') ?? limitIn(folder, 'memory.limit_in_bytes');
  const withSwap = figureIn(stat, 'hierarchical_memsw_limit') ?? UNLIMITED;
  const shared = figureIn(stat, 'total_shmem') ?? 0;
  const swap = withSwap > Number.MAX_SAFE_INTEGER ? UNLIMITED : withSwap - limit - (figureIn(stat, 'total_swap') ?? 0);
  return { limit, free: limit - (figureIn(stat, 'total_rss') ?? 0) - shared, shared, swap };
}

export function processorLimit(): number {
  return Math.max(1, Math.min(availableParallelism(), Math.floor(processorQuota())));
}

/** The processors that the CPU quotas of cgroup v1 and v2 allow; infinite without a quota. */
export function processorQuota(root = CGROUPS, membership = textOf('/proc/self/cgroup')): number {
  return Math.min(
    ...version2Groups(root, membership).map((folder) => processorsOf(...textOf(join(folder, 'cpu.max')).split(' '))),
    ...version1Groups(root, membership, 'cpu').map((folder) =>
      processorsOf(textOf(join(folder, 'cpu.cfs_quota_us')), textOf(join(folder, 'cpu.cfs_period_us'))),
    ),
  );
}

/**
 * An address of this machine for other machines; undefined when there is only loopback. IPv4 goes
 * before IPv6. A link-local IPv4 address is the last resort, because it still works between machines on one link.
 */
export function reachableAddress(): string | undefined {
  const outer = Object.values(networkInterfaces()).flatMap((list) => list?.filter(({ internal }) => !internal) ?? []);
  const routable = outer.filter(({ address }) => !LINK_LOCAL.test(address));
  const isVersion4 = ({ family }: { readonly family: string }): boolean => family === 'IPv4';
  return (routable.find(isVersion4) ?? routable[0] ?? outer.find(isVersion4))?.address;
}

export const isLinkLocal = (address: string): boolean => LINK_LOCAL.test(address);

function version2Groups(root: string, membership: string): readonly string[] {
  return controlGroups(root, /^0::(\/.*)$/m.exec(membership)?.[1]);
}

function version1Groups(root: string, membership: string, controller: string): readonly string[] {
  const line = new RegExp(`^\\d+:((?:\\w+,)*${controller}(?:,\\w+)*):(/.*)$`, 'm');
  const [, controllers = controller, path] = line.exec(membership) ?? [];
  return [controllers, controller].flatMap((mount) => controlGroups(join(root, mount), path));
}

/** The folders of a control group and its parents, whose limits hold too. A container may see its group as `mount`. */
function controlGroups(mount: string, path = '/'): readonly string[] {
  const names = path.split('/').filter((name) => name !== '');
  return [...names.keys(), names.length].map((depth) => join(mount, ...names.slice(0, depth)));
}

/** A quota is microseconds of processor time in each period. Without a limit it is `max` in v2, and -1 in v1. */
function processorsOf(quota?: string, period?: string): number {
  const processors = Number(quota) / Number(period);
  return processors > 0 ? processors : Number.POSITIVE_INFINITY;
}

/** The number behind `name` in a list of one figure a line. */
function figureIn(text: string, name: string): number | undefined {
  const figure = new RegExp(`^${name} +(\\d+)`, 'm').exec(text)?.[1];
  return figure === undefined ? undefined : Number(figure);
}

/** Without a limit the file says `max`, or is missing. */
function limitIn(folder: string, file: string): number {
  const limit = Number.parseInt(textOf(join(folder, file)), 10);
  return Number.isNaN(limit) ? UNLIMITED : limit;
}

function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
