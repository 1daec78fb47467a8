/**
 * How new nodes take over a cluster in which no member lives (docs/internals/replication.md, rule 28). Only members
 * coordinate, so nobody would admit them. That happens when all nodes return under new names, or the first node fails
 * at its start.
 *
 * One new node publishes an epoch in which it is the only member, and then coordinates like any other. It does so only
 * when every member would have been given up by now, or was removed by an operator.
 */
import { EpochRecord, type MemberRecord, participantsOf } from '../records.js';
import type { Known } from './coordinator.js';
import { ROUND_FRESH_MS } from './failure.js';
import { fitnessOf } from './planned.js';

export type Succession =
  | { readonly kind: 'nothing' }
  | { readonly kind: 'probe'; readonly names: readonly string[] }
  | { readonly kind: 'publish'; readonly epoch: EpochRecord };

const NOTHING: Succession = { kind: 'nothing' };

/** @param desertedMs for how long this node, with a lease, has seen no member live or start */
export function succession(known: Known, desertedMs: number, nowMs: number): Succession {
  const { self, members, alive, topology, round } = known;
  const own = members.get(self);
  const heirs = [...members.values()].filter(({ name, wanted }) => wanted === 'in' && alive.has(name));
  // The write is a compare-and-set anyway. This only spares the others the attempt.
  if (own === undefined || heirs.map(({ name }) => name).sort()[0] !== self) return NOTHING;
  const former = participantsOf(topology.current).map(({ name }) => members.get(name));
  const awaited = former.filter((record) => record?.wanted !== 'gone');
  if (awaited.length > 0 && desertedMs < known.graceMs) return NOTHING;

  // These may have the items in a file, or may still serve without reaching the registry.
  const hasServed = (record: MemberRecord | undefined): record is MemberRecord => (record?.address ?? '') !== '';
  const holders = desertedMs < known.rejoinWindowMs ? awaited.filter(hasServed) : [];
  if (holders.some(({ hasArena }) => hasArena)) return NOTHING;
  const names = holders.filter(({ address }) => !heirs.some((one) => one.address === address)).map(({ name }) => name);
  const isFresh = round !== undefined && nowMs - round.finishedAtMs < ROUND_FRESH_MS;
  if (names.length > 0 && !isFresh) return { kind: 'probe', names };
  if (names.some((name) => fitnessOf(known, name) !== 'refused')) return NOTHING;

  const { epoch, rf } = topology.current;
  return { kind: 'publish', epoch: EpochRecord.parse({ epoch: epoch + 1, base: [own], rf }) };
}
