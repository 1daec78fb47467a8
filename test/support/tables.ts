/** Slot tables for topologies that tests write by hand, as the coordinator would make them. */
import { absencesAfter } from '../../src/cluster/absences.js';
import {
  type BaseMember,
  baseOf,
  EpochRecord,
  foundingTopology,
  type TopologyMember,
  type TopologyRecord,
  type TopologyView,
  topologyAfter,
} from '../../src/cluster/index.js';

type Tables = Pick<TopologyRecord, 'table' | 'nextTable'>;

/** Caches the tables, because tests use the same lists of members again and again. */
const made = new Map<string, Tables>();

const founded = new Map<number, TopologyRecord>();

/**
 * A topology of members n1, n2 and so on with a few slots, in epoch 1. It is cached: property tests make hundreds of
 * these.
 */
export function smallTopology(members: number): TopologyRecord {
  const base = Array.from({ length: members }, (_, index): BaseMember => {
    return { name: `n${index + 1}`, number: index + 1, zone: '', weight: 1 };
  });
  const record = founded.get(members) ?? foundingTopology(base, { slots: 16 });
  founded.set(members, record);
  return record;
}

/** The next epoch with its log of absences. `states` are in the order of the base. */
export function nextTopology(
  before: TopologyRecord,
  states: readonly string[],
  rf: number,
  wasWhole = false,
): TopologyRecord {
  const { current } = before;
  const stateOf = (name: string, at: number) => (current.gone.includes(name) ? 'gone' : states[at]);
  const named = (state: string) =>
    current.base.map(({ name }) => name).filter((name, at) => stateOf(name, at) === state);
  const epoch = {
    ...current,
    epoch: current.epoch + 1,
    away: named('away'),
    returning: named('returning'),
    gone: named('gone'),
  };
  const absences = absencesAfter(before, epoch, wasWhole);
  return { ...topologyAfter(before, epoch, rf), ...(absences && { absences }) };
}

/** Adds the tables to a topology. `dead` are members that the lists still name and the topology does not. */
export function withTables(
  view: Omit<TopologyView, 'table' | 'nextTable'>,
  slots?: number,
  dead: readonly TopologyMember[] = [],
): TopologyView {
  const namesIn = (state: string): string[] =>
    view.members.filter((member) => member.state === state).map(({ name }) => name);
  const epoch = EpochRecord.parse({
    epoch: 1,
    base: [...baseOf(view), ...dead.filter(({ isJoining }) => isJoining !== true)],
    next: view.next,
    away: namesIn('away'),
    returning: namesIn('returning'),
    gone: dead.map(({ name }) => name),
  });
  const key = JSON.stringify([epoch, slots]);
  const tables = made.get(key) ?? topologyAfter(foundingTopology(epoch.base, { ...(slots && { slots }) }), epoch);
  made.set(key, tables);
  const { nextTable: _, ...rest } = view as TopologyView;
  return { ...rest, table: tables.table, ...(tables.nextTable && { nextTable: tables.nextTable }) };
}
