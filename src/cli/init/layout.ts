/**
 * A cluster's machines, their settings, and which of them run etcd. `henge init` keeps the layout in cluster.json, and
 * each run derives the next one from it. This file touches no files.
 */
import { z } from 'zod';
import { NodeName } from '../../cluster/index.js';
import { formatHostPort } from '../../formats/addresses.js';
import { UsageError } from '../command.js';
import { type Address, checkTogether, hostWith, PORTS } from './machines.js';

/** Options of `henge serve` that may differ between machines. */
const Settings = z.object({
  memory: z.string().optional(),
  workers: z.number().optional(),
  arena: z.string().optional(),
  redis: z.boolean().optional(),
});
const Machine = z.object({
  name: NodeName,
  host: z.string(),
  port: z.number(),
  zone: z.string().optional(),
  settings: Settings,
  /** For a member of etcd: the members at its first start, as NAME=URL, and whether it joins a running etcd. */
  member: z.object({ peers: z.array(z.string()), isJoining: z.boolean() }).optional(),
});
export const Layout = z.object({
  machines: z.array(Machine),
  /** For machines that are added later. */
  settings: Settings,
  rf: z.number().optional(),
  /** The value of --registry for an etcd that runs elsewhere. */
  etcd: z.string().optional(),
});
export type Settings = z.infer<typeof Settings>;
export type Machine = z.infer<typeof Machine>;
export type Layout = z.infer<typeof Layout>;

export interface Request {
  readonly machines: readonly Address[];
  readonly forgotten: readonly string[];
  readonly zones: ReadonlyMap<string, string>;
  /** Has no keys for options that were not given. */
  readonly settings: Settings;
  readonly rf: number | undefined;
  readonly etcd: string | undefined;
}

export interface Change {
  readonly layout: Layout;
  readonly isFirst: boolean;
  readonly added: readonly Machine[];
  readonly forgotten: readonly Machine[];
  /** Machines that become members of a running etcd, in the order in which they must. */
  readonly joining: readonly Machine[];
}

/** @throws UsageError */
export function changeOf(before: Layout | undefined, request: Request): Change {
  checkTogether(request.machines);
  const known = before?.machines ?? [];
  const forgotten = [...new Set(request.forgotten)].map((name) => machineIn(known, name, '--forget'));
  const kept = known.filter((machine) => !forgotten.includes(machine));
  if (before !== undefined) checkUnchanged({ ...before, machines: kept }, request);

  const settings = { ...before?.settings, ...request.settings };
  const isNamed = ({ name }: Machine) => request.machines.length === 0 || has(request.machines, name);
  const fresh = request.machines.filter(({ name }) => !has(kept, name));
  const listed = [
    ...kept.map((each) => (isNamed(each) ? { ...each, settings: { ...each.settings, ...request.settings } } : each)),
    ...fresh.map((address): Machine => ({ ...address, settings })),
  ].map((machine) => ({ ...machine, zone: request.zones.get(machine.name) ?? machine.zone }));
  if (listed.length === 0) throw new UsageError('Name the machines: henge init a=10.0.0.1 b=10.0.0.2 c=10.0.0.3');
  for (const name of request.zones.keys()) machineIn(listed, name, '--zone');
  checkTogether(listed);

  const etcd = request.etcd ?? before?.etcd;
  const machines = etcd === undefined ? withMembers(listed, { before: membersOf(known), fresh }) : listed;
  return {
    layout: { machines, settings, rf: request.rf ?? before?.rf, etcd },
    isFirst: before === undefined,
    added: machines.filter(({ name }) => has(fresh, name)),
    forgotten,
    joining: membersOf(machines)
      .filter(({ name, member }) => member?.isJoining && !has(membersOf(kept), name))
      .sort((a, b) => Number(a.member?.peers.length) - Number(b.member?.peers.length)),
  };
}

export const membersOf = (machines: readonly Machine[]): Machine[] => machines.filter(({ member }) => member);
export const etcdUrl = (machine: Pick<Machine, 'host'>): string => `https://${hostWith(machine, PORTS.etcd)}`;
export const peerUrl = (machine: Pick<Machine, 'host'>): string => `https://${hostWith(machine, PORTS.etcdPeer)}`;
export const registryOf = ({ etcd, machines }: Layout): string => etcd ?? `etcd:${membersOf(machines).map(etcdUrl)}`;

const has = (machines: readonly Address[], name: string): boolean => machines.some((each) => each.name === name);

function machineIn(machines: readonly Machine[], name: string, flag: string): Machine {
  const found = machines.find((each) => each.name === name);
  if (found === undefined) throw new UsageError(`${flag}: there is no machine '${name}'.`);
  return found;
}

/** Refuses changes that files alone cannot make in a running cluster. */
function checkUnchanged(before: Layout, { machines, rf, etcd }: Request): void {
  for (const { name, ...address } of machines) {
    const old = before.machines.find((each) => each.name === name);
    if (old === undefined || formatHostPort(old) === formatHostPort(address)) continue;
    throw new UsageError(`${name} has the address ${formatHostPort(old)}. To replace it, add --forget ${name}.`);
  }
  if (rf !== undefined && rf !== (before.rf ?? 2)) {
    throw new UsageError(`--rf is for a new cluster. Change a running one with henge rf ${rf}.`);
  }
  if (etcd !== undefined && before.etcd === undefined) {
    throw new UsageError('--etcd is for a new cluster, and this one has an etcd of its own.');
  }
}

/**
 * Chooses etcd's members. An even number survives no more failures than the odd one below it. A running etcd gets new
 * members only to reach three, or in place of forgotten ones, because each takes a step by hand.
 */
function withMembers(
  machines: readonly Machine[],
  { before, fresh }: { readonly before: readonly Machine[]; readonly fresh: readonly Address[] },
): Machine[] {
  const isJoining = before.length > 0;
  const members = membersOf(machines);
  if (isJoining && members.length === 0) {
    throw new UsageError(`etcd cannot lose all its members (${before.map(({ name }) => name).join(', ')}) at once.`);
  }
  const odd = machines.length >= 5 ? 5 : machines.length >= 3 ? 3 : 1;
  const wanted = isJoining ? Math.min(odd, Math.max(3, before.length)) : odd;
  const staying = members.length;
  // Zones with fewer members come first, so that etcd survives the loss of a zone; then machines that are new anyway.
  const rank = ({ name, zone }: Machine) =>
    2 * members.filter((each) => each.zone === zone).length + (has(fresh, name) ? 0 : 1);
  while (members.length < wanted) {
    const others = machines.filter((machine) => !members.includes(machine));
    members.push(others.reduce((best, each) => (rank(each) < rank(best) ? each : best)));
  }
  const peers = members.map((machine) => `${machine.name}=${peerUrl(machine)}`);
  return machines.map((machine) => {
    const at = members.indexOf(machine);
    // etcd takes one new member at a time, which must list exactly the members of that moment.
    return at < staying
      ? machine
      : { ...machine, member: { peers: isJoining ? peers.slice(0, at + 1) : peers, isJoining } };
  });
}
