/**
 * When the replication factor changes (docs/internals/replication.md, rule 35). Pure.
 *
 * An operator's wish is in the record `rebalance`. The cluster gets there one copy at a time, and each step is a
 * planned change (planned.ts) in which no leader changes:
 *
 *   rf ─▶ rf + nextRf ─▶ rf := nextRf       when every copy is in sync and every slot is settled
 *             └────────▶ rf                 at once, if the wish is withdrawn
 */
import { type AliveRecord, type EpochRecord, participantsOf, type TopologyView } from '../records.js';

export interface Factors {
  readonly topology: { readonly current: EpochRecord };
  readonly alive: ReadonlyMap<string, AliveRecord>;
  /** The present replication factor. */
  readonly rf: number;
  /** Undefined: the present one. */
  readonly rfWanted?: number | undefined;
}

/** The factor after the step that should begin now, if the cluster is quiet otherwise. */
export function stepToBegin({ topology: { current }, alive, rf, rfWanted = rf }: Factors): number | undefined {
  if (rfWanted === rf) return undefined;
  const step = rf + Math.sign(rfWanted - rf);
  const members = participantsOf(current);
  // Nodes that wait to join install the epochs too.
  const haveRoom = [...members.map(({ name }) => alive.get(name)), ...alive.values()].every(
    (record) => (record?.rfMax ?? 0) >= step,
  );
  return haveRoom && (step < rf || members.length >= step) ? step : undefined;
}

/** Whether the step under way still leads towards the wish, and no member has gone back to an older release. */
export function isStepWanted({ topology: { current }, alive, rf, rfWanted = rf }: Factors): boolean {
  const isOlder = (name: string): boolean => alive.has(name) && alive.get(name)?.rfMax === undefined;
  const isTowards = Math.sign(rfWanted - rf) === (current.nextRf ?? rf) - rf;
  return isTowards && !participantsOf(current).some(({ name }) => isOlder(name));
}

/** Why the cluster cannot go on to this factor at present, for an operator; undefined if it can. */
export function obstacleToFactor(
  view: TopologyView,
  alive: ReadonlyMap<string, AliveRecord>,
  rf: number,
): string | undefined {
  const staying = view.members.filter(({ state }) => state !== 'drain');
  if (rf > view.rf && staying.length < rf) {
    return `${rf} copies need ${rf} members, and the cluster has ${staying.length}: add nodes first`;
  }
  const demoted = view.members.filter(({ isDemoted }) => isDemoted);
  if (demoted.length > 0) return `${namesOf(demoted)} is demoted, and must lead again first: see henge promote`;
  const absent = view.members.filter(({ name, state }) => ['away', 'returning'].includes(state) || !alive.has(name));
  if (absent.length > 0) return `${namesOf(absent)} must be back and in sync first, or be removed: see henge status`;
  const old = [...alive.values()].filter(({ rfMax }) => rfMax === undefined);
  if (old.length > 0) return `an older release cannot change the replication factor: upgrade ${namesOf(old)}`;
  const narrow = [...alive.values()].filter(({ rfMax = 0 }) => rfMax < rf);
  if (narrow.length === 0) return undefined;
  return (
    `the arena of ${namesOf(narrow)} is from an older release, and has no room for ${rf} copies of a slot: ` +
    'a graceful restart migrates it, and needs more --memory if it is full'
  );
}

const namesOf = (nodes: readonly { readonly name: string }[]): string => nodes.map(({ name }) => name).join(', ');
