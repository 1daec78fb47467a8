/** The memory, processors and addresses that this machine, or the control group of this process, offers a node. */
import { readFileSync } from 'node:fs';
import { availableParallelism, networkInterfaces, totalmem } from 'node:os';
import { join } from 'node:path';

const CGROUPS = '/sys/fs/cgroup';

export function memoryLimit(): number {
  // Without a limit the kernel says an absurdly high one, or none.
  return Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem());
}

export function processorLimit(): number {
  return Math.max(1, Math.min(availableParallelism(), Math.floor(processorQuota())));
}

/** The processors that the CPU quotas of cgroup v1 and v2 allow; infinite without a quota. */
export function processorQuota(root = CGROUPS, membership = textOf('/proc/self/cgroup')): number {
  const version2 = controlGroups(root, /^0::(\/.*)$/m.exec(membership)?.[1]);
  const [, controllers = 'cpu', path] = /^\d+:((?:\w+,)*cpu(?:,\w+)*):(\/.*)$/m.exec(membership) ?? [];
  const version1 = [controllers, 'cpu'].flatMap((mount) => controlGroups(join(root, mount), path));
  return Math.min(
    ...version2.map((folder) => processorsOf(...textOf(join(folder, 'cpu.max')).split(' '))),
    ...version1.map((folder) =>
      processorsOf(textOf(join(folder, 'cpu.cfs_quota_us')), textOf(join(folder, 'cpu.cfs_period_us'))),
    ),
  );
}

/** An address of this machine that is not loopback; undefined when there is none. */
export function reachableAddress(): string | undefined {
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const outer = addresses.filter(({ internal, address }) => !internal && !address.startsWith('fe80:'));
  return (outer.find(({ family }) => family === 'IPv4') ?? outer[0])?.address;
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

function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
