/**
 * The records that a registry keeps, and the view of the topology that is made from them.
 *
 * The topology record says which member holds which slot. It includes the slot tables: the coordinator builds them
 * (tables.ts), and everybody else reads them. A member's address is in a record of its own, since it may change at any
 * time and moves nothing.
 */
import { z } from 'zod';
import { RF_MAX, SLOTS } from '../ring/index.js';
import { type RegionsRecord, Sharing, sharingOf } from './regions.js';
import type { RecordKey } from './registry.js';

/** A node's name is its identity on the ring, part of file names and of metric labels. */
export const NodeName = z
  .string()
  .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/, 'must be 1 to 63 letters, digits, dots, dashes or underscores');

/**
 * A cluster's identity: the time at which it was founded, and a random part. If two clusters meet in one registry, the
 * one that was founded first stays, so ids are compared by their order. The empty id comes before all others.
 */
const ClusterId = z.string().default('');

/**
 * Number of changes to a record since the cluster was founded. It goes on growing if the registry loses its revisions,
 * and so tells which of two versions is newer. Missing: 0.
 */
const Counter = z.int().min(0).exactOptional();

/** The cluster's hash seed, which only a node with the secret can read (daemon/membership/cluster-secret.ts). */
const SealedSeed = z.string().regex(/^[0-9a-f]{16}$/);

/**
 * Options of the cluster, written by the first node. A node whose flags differ refuses to start. Nobody compares
 * `leaseTtl` and `maxValue`, but 0.7.0 reads them.
 */
export const ConfigRecord = z.object({
  cluster: ClusterId,
  /** Counts until an epoch names a factor. */
  rf: z.int().min(1),
  /** With `fence`, slots wait rather than serve in doubt, and a node stops writing before its lease can have ended. */
  onPartition: z.enum(['serve', 'fence']).default('serve'),
  leaseTtl: z.int().min(1).default(3_000),
  maxValue: z.int().min(1),
  /** First half of the secret's SHA-256 in hex; empty when the cluster has no secret. */
  secretFingerprint: z.string(),
  /** The secret itself, in a folder's registry, which only its user can read. Missing if it is in a file. */
  secret: z.string().exactOptional(),
  /** Missing: the secret was never replaced, and the seed is derived from it. */
  sealedSeed: SealedSeed.exactOptional(),
  /** Counts only changes of the secret. */
  counter: Counter,
});
export type ConfigRecord = Readonly<z.infer<typeof ConfigRecord>>;

export const BaseMember = z.object({
  name: NodeName,
  number: z.int().min(1).max(65_535),
  zone: z.string(),
  weight: z.number().positive(),
});
export type BaseMember = Readonly<z.infer<typeof BaseMember>>;

/** A member's permanent record: where it is, and whether it is wanted. Its AliveRecord says whether it lives. */
export const MemberRecord = BaseMember.extend({
  address: z.string(),
  unix: z.string().optional(),
  http: z.string().optional(),
  /** HOST:PORT for clients of Redis Cluster. A node of 0.7.0 drops this field when it writes the record. */
  redisCluster: z.string().optional(),
  wanted: z.enum(['in', 'drain', 'gone']),
  /** Identifies the store's memory, not the process. Empty until the node has started once. */
  incarnation: z.string(),
  /** When the node's last start found its memory in use, by the memory's own clock. An older file is an old copy. */
  memoryUsedAtMs: z.number().optional(),
  /** The last epochs in which it took writes without a quorum of copies (control/lone-writes.ts). */
  loneWriteEpochs: z.array(z.uint32()).readonly().exactOptional(),
  /** The store is in a file (`--arena`), so it outlives the daemon. */
  hasArena: z.boolean().default(false),
  /** The TTL of its lease. Missing until the node has served with a release that records it. */
  leaseTtl: z.int().min(1).exactOptional(),
  /** Those of its last start. A node of 0.7.0 drops this field when it writes the record. */
  features: z.array(z.string()).readonly().exactOptional(),
  /** The secret that it last started with. Missing: the one that the cluster was founded with. */
  secret: z.object({ fingerprint: z.string(), sealedSeed: SealedSeed }).exactOptional(),
  counter: Counter,
});
export type MemberRecord = Readonly<z.infer<typeof MemberRecord>>;

/** Exceptions to a slot table (ring/leaders.ts). */
const Leaders = z.array(z.object({ name: NodeName, slots: z.array(z.int().min(0).lt(SLOTS)).readonly() })).readonly();

const Names = z.array(NodeName).readonly();

const Factor = z.int().min(1).max(RF_MAX);

export const EpochRecord = z.object({
  epoch: z.uint32().min(1),
  base: z.array(BaseMember).min(1),
  /** Members that are missing for now (docs/internals/replication.md, rule 26). Disjoint from `returning`. */
  away: z.array(NodeName).default([]),
  /** Members of `away` that announced it: they stopped in good order, and will return. */
  resting: z.array(NodeName).default([]),
  /** Members that are back and not yet in sync. */
  returning: z.array(NodeName).default([]),
  /**
   * Base members that died for good. They no longer take part in anything: the next member in a slot's replica set has
   * taken their place. The base names them until the next change of members, so that no other copy moves before that.
   */
  gone: z.array(NodeName).default([]),
  /** The grace period is over: stand-ins get old items too, not only new writes. */
  isFilling: z.boolean().default(false),
  /** The members of the next base. While this is set, data moves (ring/replica-sets.ts). */
  next: z.array(BaseMember).min(1).optional(),
  /** The change was cancelled: slots go back to the nodes that led them. */
  isCancelled: z.boolean().default(false),
  /** It is cancelled only until members of `next` are back (control/changes.ts). */
  isSuspended: z.boolean().optional(),
  /** The most members that the base had before it shrank (ring/redundancy.ts). Missing: it never shrank. */
  sizeMax: z.int().min(1).exactOptional(),
  /** Preferred leaders of hot slots. */
  leaders: Leaders.optional(),
  /** The preferred leaders after the change. Missing: they stay. `next` is set too, even if it equals the base. */
  nextLeaders: Leaders.optional(),
  /** Members that come last among the copies of their slots (control/demotion.ts), now and after the change. */
  demoted: Names.optional(),
  nextDemoted: Names.optional(),
  /** Demoted members that are in `returning` only so that stand-ins acknowledge writes beside them. */
  bypassed: Names.optional(),
  /** A change of members waits until they have caught up. */
  isBypassEnding: z.boolean().optional(),
  /** The replication factor. Missing: it was never changed, and is that of the ConfigRecord. */
  rf: Factor.optional(),
  /** The factor after the change, one more or one less. `next` is set too (control/changes.ts). */
  nextRf: Factor.optional(),
});
export type EpochRecord = Readonly<z.infer<typeof EpochRecord>>;

/** Members of the base, followed by those that are joining. Members that died for good are included. */
export function listedIn({ base, next = [] }: Pick<EpochRecord, 'base' | 'next'>): readonly BaseMember[] {
  return [...base, ...next.filter(({ name }) => !base.some((member) => member.name === name))];
}

/** The members that take part in the epoch: all listed ones except those that died for good. */
export function participantsOf(epoch: Pick<EpochRecord, 'base' | 'next' | 'gone'>): readonly BaseMember[] {
  return listedIn(epoch).filter(({ name }) => !epoch.gone.includes(name));
}

/** The members that are demoted, or whose slots are on their way from them or back to them. */
export function demotedIn({ demoted = [], nextDemoted = [] }: EpochRecord): readonly string[] {
  return [...new Set([...demoted, ...nextDemoted])];
}

/** An epoch as the log shows it. */
export function summaryOf({ epoch, base, away, returning, gone, isFilling, next, ...rest }: EpochRecord): object {
  const names = (members: readonly BaseMember[]): string[] => members.map(({ name }) => name);
  const { isCancelled, nextLeaders, nextRf, demoted, nextDemoted, bypassed } = rest;
  const isSwap = (nextLeaders ?? nextDemoted) !== undefined;
  const change = next && { next: names(next), isCancelled, isSwap, nextRf, nextDemoted };
  return { epoch, base: names(base), away, returning, gone, isFilling, demoted, bypassed, ...change };
}

const SlotTableRecord = z.object({ id: z.string(), rows: z.string() });

/** Changes of the members' presence after epoch `since`, each with the state before it (absences.ts). */
const AbsenceLog = z.object({
  since: z.uint32(),
  changes: z.array(z.object({ epoch: z.uint32(), number: z.int(), was: z.enum(['in', 'away', 'returning', 'gone']) })),
});
export type AbsenceLog = Readonly<z.infer<typeof AbsenceLog>>;

/** The one record that says which member holds which slot. */
export const TopologyRecord = z.object({
  cluster: ClusterId,
  current: EpochRecord,
  /** Slot table of `current.base`. */
  table: SlotTableRecord,
  /** Slot table of `current.next`. */
  nextTable: SlotTableRecord.exactOptional(),
  /** Missing: nobody was absent lately. */
  absences: AbsenceLog.exactOptional(),
});
export type TopologyRecord = Readonly<z.infer<typeof TopologyRecord>>;

/** A node's measurements, by which slow nodes are found (health/vitals.ts). */
const Vitals = z.object({
  delays: z.array(z.object({ peer: NodeName, ms: z.number() })).readonly(),
  requestsPerSecond: z.number(),
  bytesPerSecond: z.number(),
  /** The processor time of its workers, in cores. */
  cores: z.number(),
  workers: z.number(),
  /** For a stand-in's items. `tight`: they would make it begin to evict. `none`: its protected share is nearly full. */
  room: z.enum(['enough', 'tight', 'evicting', 'none']),
  /** It slows writers down, which keeps the backlog of a full link short. */
  isThrottling: z.boolean().exactOptional(),
  /** What its own traffic fills. */
  saturation: z.enum(['link', 'processor']).exactOptional(),
});
export type Vitals = Readonly<z.infer<typeof Vitals>>;

const ValueSizes = z.object({
  /** The largest value that the node can store. */
  storableBytes: z.int().min(1),
  /** Its `--max-value`. */
  acceptedBytes: z.int().min(1),
  /** None of its values is larger. */
  largestBytes: z.int().min(0),
});
export type ValueSizes = Readonly<z.infer<typeof ValueSizes>>;

/** A node's leased record: a process holds the node's name, and the node serves. The record vanishes with the lease. */
export const AliveRecord = z.object({
  name: NodeName,
  incarnation: z.string(),
  /** The version of Henge that it runs. 0.7.0 states none (control/releases.ts). */
  version: z.string().exactOptional(),
  /** The cluster that the node runs in. Missing while it starts. */
  cluster: z.string().exactOptional(),
  /** The epoch its store is in. */
  epoch: z.int(),
  /** The epoch in which all its copies were declared in sync, 0 while some are not. */
  syncedEpoch: z.int(),
  /** Number of slots that it leads and whose acknowledged writes may be missing. */
  possibleLossSlots: z.int().default(0),
  /** Number of slots that it leads and has yet to hand over or settle. */
  handOvers: z.int().default(0),
  /** Bytes of items that it has sent for the change of members under way. */
  movedBytes: z.number().default(0),
  /** Bytes that it still has to send for that change, estimated from the mean size of its slots. */
  toMoveBytes: z.number().default(0),
  /** Items that it evicted or failed to move during that change, or else during the last one. */
  droppedItems: z.number().exactOptional(),
  /** It is about to stop, and will return. Other nodes take over its slots before it stops. */
  isResting: z.boolean().default(false),
  /** It has the stop permit, or asks for it (control/stop-permit.ts). */
  stopClaim: z.number().exactOptional(),
  /** The process holds the name, but does not serve yet. Other nodes treat the node as absent. */
  isStarting: z.boolean().default(false),
  /** Its machine's clock is far from the others'. It keeps its copies, and other nodes lead its slots. */
  isClockOff: z.boolean().default(false),
  /** The size of the largest cluster that it has links for (control/capacity.ts). */
  membersMax: z.int().min(1).exactOptional(),
  /** The highest replication factor that its arena has room for. */
  rfMax: z.int().min(1).exactOptional(),
  /** Decides which nodes may join (control/value-room.ts). Missing while it starts. */
  values: ValueSizes.exactOptional(),
  /** Members whose port refuses this node. Each loses its lease unless it rewrites its own record at once. */
  suspects: z.array(NodeName).readonly().exactOptional(),
  /** The only member that is silent to it, even if that one shows that it lives (control/cut-off.ts). */
  silentPeer: NodeName.exactOptional(),
  /** Present members that it has had no link to for some seconds (control/cut-off.ts). */
  unreachable: z.array(NodeName).readonly().exactOptional(),
  /** Present members that have responded to nothing for half a lease, and those that have sent nothing. */
  unanswered: Names.exactOptional(),
  unheard: Names.exactOptional(),
  /**
   * It wants to join, and not all present members have responded to its dials (control/ways-out.ts). Lists those
   * that it failed to dial; empty while the first dials run.
   */
  undialled: Names.exactOptional(),
  /** The nodes that it has dialled, and whether each has responded: applicants, and members that are in doubt. */
  applicants: z.record(z.string(), z.boolean()).readonly().exactOptional(),
  /** By name: why the first few of its failed dials failed. */
  dialFailures: z.record(z.string(), z.string()).readonly().exactOptional(),
  /** Some of its replicas are too far behind their leader to serve `nearest` reads. */
  isLagging: z.boolean().exactOptional(),
  /** Missing while no link in the cluster is slow and nobody is demoted. */
  vitals: Vitals.exactOptional(),
  /** Number of suspicions that it has responded to. */
  rebuttals: z.int().exactOptional(),
  /** After so much silence it may be suspected. Missing: only a refused connection counts against it. */
  suspectAfterMs: z.int().exactOptional(),
  /** What its release and its settings allow. A feature that some member may lack is used only if all name it. */
  features: z.array(z.string()).readonly().exactOptional(),
  /** It runs enough requests for swaps of leaders to matter (load/rounds.ts). */
  isBusy: z.boolean().exactOptional(),
});
export type AliveRecord = Readonly<z.infer<typeof AliveRecord>>;

/** How fast data moves while the cluster changes, and how many copies are wanted. Set by an operator; permanent. */
export const RebalanceRecord = z.object({
  isPaused: z.boolean(),
  /** Limit of each node; 0: no limit. Undefined: the limit in the node's own configuration. */
  bytesPerSecond: z.number().min(0).optional(),
  /** The replication factor that is wanted. Undefined: the present one. */
  rf: Factor.optional(),
  counter: Counter,
});
export type RebalanceRecord = Readonly<z.infer<typeof RebalanceRecord>>;

/** How leadership follows load; permanent. */
export const LeadershipRecord = z.object({
  /** The coordinator swaps leaders by itself. A cluster without the record does not. */
  isAuto: z.boolean(),
  /** The swap that was asked for last. It begins only in `epoch`, and is cancelled if this field is removed. */
  swap: z.object({ epoch: z.uint32(), leaders: Leaders }).optional(),
  /** Members that an operator has demoted. */
  demoted: Names.optional(),
  /** If this member was demoted by that epoch, it leads again as soon as it is well. */
  promoted: z.object({ name: NodeName, epoch: z.uint32() }).optional(),
  counter: Counter,
});
export type LeadershipRecord = Readonly<z.infer<typeof LeadershipRecord>>;

export const aliveKey = (name: string): RecordKey => `alive/${name}`;

export const memberKey = (name: string): RecordKey => `members/${name}`;

const TopologyMember = BaseMember.extend({
  /** HOST:PORT of the data port; empty while the member has never started. */
  address: z.string(),
  unix: z.string().exactOptional(),
  http: z.string().exactOptional(),
  redisCluster: z.string().exactOptional(),
  state: z.enum(['in', 'away', 'returning', 'drain', 'gone']),
  /** It has no slots yet. */
  isJoining: z.boolean().exactOptional(),
  /** It is away because it is about to stop, or has stopped in good order. Until it stops, it still sends its items. */
  isResting: z.boolean().exactOptional(),
  /** It leads only slots whose other copies are missing. */
  isDemoted: z.boolean().exactOptional(),
  /** It is demoted, and `returning` only so that acknowledgements need not wait for it. */
  isBypassed: z.boolean().exactOptional(),
});
export type TopologyMember = Readonly<z.infer<typeof TopologyMember>>;

/** The topology as nodes, clients and people see it; sent as JSON. */
export const TopologyView = z.object({
  epoch: z.uint32().min(1),
  rf: z.int().min(1),
  /** The replication factor after the change under way, if it differs. */
  nextRf: Factor.exactOptional(),
  isFilling: z.boolean().exactOptional(),
  /** All members that take part, including those that are joining. */
  members: z.array(TopologyMember).min(1).readonly(),
  /** Members that died for good. The next change of members removes them from the list. */
  gone: z.array(NodeName).readonly().exactOptional(),
  /** The new list of members, while the list changes. */
  next: z.array(BaseMember).readonly().exactOptional(),
  isCancelled: z.boolean().exactOptional(),
  /** It is cancelled only until absent members are back. */
  isSuspended: z.boolean().exactOptional(),
  /** The most members that the cluster had before it shrank. */
  sizeMax: z.int().min(1).exactOptional(),
  /** Preferred leaders, which `table` includes. */
  leaders: Leaders.exactOptional(),
  /** The change under way swaps leaders and replicas. */
  isSwap: z.boolean().exactOptional(),
  /** It does so because a demotion begins or ends. */
  isDemotion: z.boolean().exactOptional(),
  /** A change of members waits until the bypassed members have caught up. */
  isBypassEnding: z.boolean().exactOptional(),
  table: SlotTableRecord,
  /** Slot table of `next`. */
  nextTable: SlotTableRecord.exactOptional(),
  /** For nodes only: the log, with what else it takes to work out earlier replica sets. */
  absences: AbsenceLog.extend({
    gone: z.array(BaseMember),
    loneWrites: z.array(z.object({ epoch: z.uint32(), number: z.int() })),
  }).exactOptional(),
  /** Missing until an operator has set it. */
  rebalance: RebalanceRecord.exactOptional(),
  /** Missing: the cluster never had a link to another region. */
  sharing: Sharing.exactOptional(),
  /** How long the failover of a silent member takes (protocol/failover.ts). The control plane adds it. */
  failoverMs: z.int().min(1).exactOptional(),
});
export type TopologyView = Readonly<z.infer<typeof TopologyView>>;

/** Whether other nodes may ask a member for its items. A resting member responds until it stops. */
export const mayBeAsked = ({ state, isResting }: TopologyMember): boolean => state !== 'away' || isResting === true;
export const baseOf = ({ members }: Pick<TopologyView, 'members'>): readonly TopologyMember[] =>
  members.filter(({ isJoining }) => isJoining !== true);

/**
 * Combines the topology record with the members' addresses. Members are sorted by name. `rf` counts if the epoch names
 * no replication factor.
 */
export function topologyView(
  topology: TopologyRecord,
  rf: number,
  memberRecords: ReadonlyMap<string, MemberRecord>,
  rebalance?: RebalanceRecord,
  regions?: RegionsRecord,
): TopologyView {
  const { current } = topology;
  const members = participantsOf(current).map((base): TopologyMember => {
    const record = memberRecords.get(base.name);
    return {
      name: base.name,
      number: base.number,
      address: record?.address ?? '',
      ...(record?.unix !== undefined && { unix: record.unix }),
      ...(record?.http !== undefined && { http: record.http }),
      ...(record?.redisCluster !== undefined && { redisCluster: record.redisCluster }),
      zone: base.zone,
      weight: base.weight,
      state: stateOf(current, base.name, record),
      ...(!current.base.includes(base) && { isJoining: true }),
      ...(current.resting.includes(base.name) && { isResting: true }),
      ...(demotedIn(current).includes(base.name) && { isDemoted: true }),
      ...(current.bypassed?.includes(base.name) && { isBypassed: true }),
    };
  });
  members.sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  return {
    epoch: current.epoch,
    rf: current.rf ?? rf,
    ...(current.nextRf !== undefined && { nextRf: current.nextRf }),
    isFilling: current.isFilling,
    members,
    ...(current.gone.length > 0 && { gone: current.gone }),
    ...(current.next !== undefined && { next: current.next, isCancelled: current.isCancelled }),
    ...(current.isSuspended === true && { isSuspended: true }),
    ...(current.sizeMax !== undefined && { sizeMax: current.sizeMax }),
    ...(current.leaders !== undefined && { leaders: current.leaders }),
    ...(current.nextLeaders !== undefined && { isSwap: true }),
    ...(current.nextDemoted !== undefined && { isSwap: true, isDemotion: true }),
    ...(current.isBypassEnding === true && { isBypassEnding: true }),
    table: topology.table,
    ...(topology.nextTable && { nextTable: topology.nextTable }),
    ...(topology.absences && { absences: absencesOf(topology.absences, current, memberRecords) }),
    ...(rebalance !== undefined && { rebalance }),
    ...(regions !== undefined && { sharing: sharingOf(regions) }),
  };
}

function absencesOf(
  log: AbsenceLog,
  { base, gone }: EpochRecord,
  records: ReadonlyMap<string, MemberRecord>,
): NonNullable<TopologyView['absences']> {
  const loneWrites = base.flatMap(({ name, number }) =>
    (records.get(name)?.loneWriteEpochs ?? [])
      .filter((epoch) => epoch >= log.since)
      .map((epoch) => ({ epoch, number })),
  );
  return { ...log, gone: base.filter(({ name }) => gone.includes(name)), loneWrites };
}

function stateOf(
  { away, returning }: EpochRecord,
  name: string,
  record: MemberRecord | undefined,
): TopologyMember['state'] {
  if (away.includes(name)) return 'away';
  return returning.includes(name) ? 'returning' : (record?.wanted ?? 'in');
}
