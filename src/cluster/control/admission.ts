/**
 * The members that the cluster should have. Pure.
 *
 * A node joins only if the cluster has room for it (capacity.ts), and the coordinator reaches it: otherwise the change
 * would never end, and clients would ask the node in vain. It must also be able to dial the members (ways-out.ts), or
 * its writes would reach no replica. A node that comes back under the name of a member that is gone waits until the
 * list is rid of that name, and joins like a new one.
 */
import type { BaseMember, MemberRecord } from '../records.js';
import { refusalsOf } from './capacity.js';
import { type ClusterInput, type ClusterState, isAmong } from './cluster-state.js';
import type { Fitness } from './failure.js';

/** The members that were not told to leave, with the weights and zones of their records, and these newcomers. */
export function desiredMembers(state: ClusterState, joining = reachedNewcomers(state)): readonly BaseMember[] {
  const holders = state.members.filter(({ isJoining }) => !isJoining);
  const staying = holders.filter(({ desired }) => desired === 'in');
  const desired = [...staying.map((member) => ({ ...member, ...member.record, number: member.number })), ...joining];
  // If all members are told to leave, they stay: they have the only copies.
  return (desired.length > 0 ? desired : holders).map(({ name, number, zone, weight }) => ({
    name,
    number,
    zone,
    weight,
  }));
}

/** Nodes that want to join, live, and fit into the cluster. */
export function newcomers(state: ClusterState): readonly MemberRecord[] {
  const refusals = refusedNodes(state);
  return applicants(state).filter(({ name }) => !refusals.has(name));
}

/** Newcomers are probed only between changes. */
const reachedNewcomers = (state: ClusterState): readonly MemberRecord[] =>
  newcomers(state).filter(({ name }) => state.change !== undefined || fitnessOf(state, name) === 'fit');

/** The result of the last round of probes; undefined if it did not cover the node. */
export const fitnessOf = ({ round }: Pick<ClusterInput, 'round'>, name: string): Fitness | undefined =>
  round?.examined.get(name)?.fitness;

/** For operators: why nodes that want to join are refused, cannot dial out, or are out of the coordinator's reach. */
export function whyNotJoining(state: ClusterState, whySilent: (name: string) => string | undefined): readonly string[] {
  const silent = newcomers(state).flatMap(({ name, address }) => {
    const fitness = fitnessOf(state, name) ?? 'fit';
    const why = fitness === 'refused' ? 'connection refused' : (whySilent(name) ?? 'no answer');
    return fitness === 'fit' ? [] : [`cannot reach ${name} at ${address}: ${why}`];
  });
  const refused = [...refusedNodes(state)].map(([name, why]) => `${name} cannot join: ${why}`);
  const blocked = [...state.alive.values()].flatMap(({ name, undialled = [] }) => {
    if (undialled.length === 0 || isAmong(state.members, name)) return [];
    const targets = undialled.map((target) => `${target} at ${state.records.get(target)?.address}`).join(', ');
    return [`${name} cannot join: it cannot open connections to ${targets}; check firewalls and routes`];
  });
  return [...refused, ...blocked, ...silent];
}

/** The reasons why nodes do not fit into the cluster, by name. */
export const refusedNodes = (state: ClusterState): ReadonlyMap<string, string> =>
  refusalsOf(applicants(state), state.topology.current, state.alive);

/**
 * A node that is already joining counts even without a lease, because probes decide whether it is lost. A node whose
 * arena differs from its record waits until the record is updated, or it would seem to have lost its copies.
 */
function applicants({ placement, members, records, alive }: ClusterState): readonly MemberRecord[] {
  const isReady = ({ name, incarnation }: MemberRecord): boolean => {
    const report = alive.get(name);
    return report?.incarnation === incarnation && report.undialled === undefined;
  };
  return [...records.values()]
    .filter(({ name, wanted }) => wanted === 'in' && !isAmong(placement.base, name))
    .filter((record) => isReady(record) || isAmong(members, record.name));
}

const textOf = (members: readonly BaseMember[]): string =>
  JSON.stringify(members.map(({ name, zone, weight }) => [name, zone, weight]).sort());

export const areSameMembers = (a: readonly BaseMember[], b: readonly BaseMember[]): boolean => textOf(a) === textOf(b);
