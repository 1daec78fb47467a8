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
  const quotas = controlGroups().map((folder) => processorsOf(join(folder, 'cpu.max')));
  return Math.max(1, Math.min(availableParallelism(), ...quotas.map(Math.floor)));
}

/** An address of this machine that is not loopback; undefined when there is none. */
export function reachableAddress(): string | undefined {
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const outer = addresses.filter(({ internal, address }) => !internal && !address.startsWith('fe80:'));
  return (outer.find(({ family }) => family === 'IPv4') ?? outer[0])?.address;
}

/** The folders of this process's control group and its parents, whose limits hold too (version 2 only). */
function controlGroups(): readonly string[] {
  const path = /^0::(\/.*)$/m.exec(textOf('/proc/self/cgroup'))?.[1] ?? '/';
  const names = path.split('/').filter((name) => name !== '');
  return [...names.keys(), names.length].map((depth) => join(CGROUPS, ...names.slice(0, depth)));
}

/** `cpu.max` holds microseconds of processor time and the period in which they are given, or `max` and the period. */
function processorsOf(file: string): number {
  const [quota, period] = textOf(file).split(/\s/).map(Number);
  return quota && period ? quota / period : Number.POSITIVE_INFINITY;
}

function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
