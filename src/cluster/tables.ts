/**
 * The slot tables of a topology record. The coordinator builds a table once for a list of members, and everybody else
 * reads it from the record. There is a table of the base and, while the list of members changes, one of the new list.
 *
 * A member that is away changes no table, because a replica set names enough stand-ins (ring/published.ts). Only when
 * more members are away than a replica set has stand-ins is the table built again, with stand-ins that are present; and
 * once more when some of the missing members are back. A member that died for good is left out at once: the next member
 * in a row takes its place.
 *
 * A table includes the epoch's preferred leaders and demoted members. During a swap only these differ.
 */
import { type Leaders, type PublishedTable, publishTable, readTable, STAND_INS, TABLE_RANKS } from '../ring/index.js';
import { type BaseMember, type EpochRecord, TopologyRecord } from './records.js';

/** The first topology record of a cluster: these members. Only tests have fewer `slots`. */
export function foundingTopology(
  base: readonly BaseMember[],
  {
    cluster = '',
    epoch = 1,
    slots,
  }: { readonly cluster?: string; readonly epoch?: number; readonly slots?: number } = {},
): TopologyRecord {
  const table = publishTable(base, slots === undefined ? {} : { slots });
  return TopologyRecord.parse({ cluster, current: { epoch, base }, table });
}

/** What an epoch asks of one of its tables. */
interface Placement {
  readonly list: readonly BaseMember[];
  readonly leaders: Leaders | undefined;
  readonly demoted: readonly string[];
}

const presentOf = ({ base, leaders, demoted = [] }: EpochRecord): Placement => ({ list: base, leaders, demoted });
const nextOf = ({
  next,
  leaders,
  nextLeaders = leaders,
  demoted = [],
  nextDemoted = demoted,
}: EpochRecord): Placement | undefined => next && { list: next, leaders: nextLeaders, demoted: nextDemoted };

/**
 * The topology record for a new epoch. Slot tables of the record before are used again where they still fit. `rf`
 * matters only for preferred leaders, and only if the epoch names no replication factor. `draft` is a record that was
 * made ahead, for the same factor; its tables are used in the same way.
 */
export function topologyAfter(
  before: TopologyRecord,
  epoch: EpochRecord,
  rf = 1,
  draft: TopologyRecord = before,
): TopologyRecord {
  const tableOf = (placement: Placement): PublishedTable => {
    const { list, leaders, demoted } = placement;
    const origin = originOf(placement, epoch);
    const known = knownTable(origin, before) ?? knownTable(origin, draft);
    if (known !== undefined) return known;
    const slots = readTable(before.table).length / TABLE_RANKS;
    return publishTable(list, { ...exceptionsIn(list, epoch), leaders, demoted, rf: epoch.rf ?? rf, slots });
  };
  const next = nextOf(epoch);
  const { cluster } = before;
  return { cluster, current: epoch, table: tableOf(presentOf(epoch)), ...(next && { nextTable: tableOf(next) }) };
}

/** The table of this origin, if the record before has it. */
function knownTable(origin: string, { current, table, nextTable }: TopologyRecord): PublishedTable | undefined {
  if (originOf(presentOf(current), current) === origin) return table;
  const next = nextOf(current);
  return next !== undefined && originOf(next, current) === origin ? nextTable : undefined;
}

/** Everything that a table depends on, as text that can be compared. */
const originOf = ({ list, leaders, demoted }: Placement, epoch: EpochRecord): string =>
  JSON.stringify([
    list.map(({ name, number, zone, weight }) => [name, number, zone, weight]).sort(),
    exceptionsIn(list, epoch),
    leaders,
    demoted.filter((name) => list.some((member) => member.name === name)),
  ]);

/** Members of the list without a place in its replica sets (`gone`), and those that cannot stand in (`passedOver`). */
function exceptionsIn(list: readonly BaseMember[], { gone, away, returning }: EpochRecord) {
  const isListed = (name: string): boolean => list.some((member) => member.name === name);
  const absent = [...away, ...returning].filter(isListed).sort();
  return { gone: gone.filter(isListed).sort(), passedOver: absent.length > STAND_INS ? absent : [] };
}
