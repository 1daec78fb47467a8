/**
 * The node's metrics for Prometheus. Only this file uses Prometheus' client library.
 *
 * Workers count in shared memory, so counts survive a worker's death. They are read at each scrape. Labels never
 * contain keys or clients, but those of usage-metrics.ts have the prefixes of large groups of keys.
 */
import { Counter, collectDefaultMetrics, Gauge, Registry } from '@prometheus-io/client';
import {
  type AliveRecord,
  type ClusterReport,
  type Loads,
  openIndexLosses,
  openLosses,
  type RebalanceStatus,
  sharesOf,
  type TopologyView,
} from '../../cluster/index.js';
import { standingOf } from '../../ring/index.js';
import { cutLinksOf, observeRecords } from '../../status/assessment.js';
import type { Expiry } from '../../status/expiries.js';
import { examine, type NodeFacts } from '../../status/health.js';
import { RESOURCES } from '../../status/overload.js';
import { shareBytesOf, worstLosses } from '../../status/protected-share.js';
import type { RegionsStatus } from '../../status/regions.js';
import type { LoadFigures } from '../../status/reports.js';
import { type Durations, type NativeStats, type RefusedCommand, TIMED } from '../../store/index.js';
import { COMMIT, VERSION } from '../../system/version.js';
import type { WorkerReport } from '../ipc/messages.js';
import type { RefusalCounts } from '../log/refused-connections.js';
import { EventLoopLag, LAG_STATISTICS, NO_LAG } from './event-loop-lag.js';
import { RELAY_METRICS } from './relay-metrics.js';
import { type AskUsage, USAGE_METRICS, UsageMetrics } from './usage-metrics.js';

/** The figures behind all metrics, at one moment. */
export interface NodeFigures extends NodeFacts, LoadFigures {
  readonly name: string;
  readonly stats: NativeStats;
  readonly report: WorkerReport;
  /** Those of the HTTP port. */
  readonly httpRefusals: RefusalCounts;
  readonly httpDropped: number;
  readonly refusedCommands: readonly RefusedCommand[];
  readonly topology: TopologyView;
  readonly alive: ReadonlyMap<string, AliveRecord>;
  readonly rebalance: RebalanceStatus;
  /** Undefined without links to other regions. */
  readonly regions?: RegionsStatus | undefined;
  readonly copies: ClusterReport;
  readonly underReplicatedSlots: number;
  readonly expiries: readonly Expiry[];
  readonly workers: number;
  readonly workersReady: number;
  readonly workerRestarts: number;
  readonly isReady: boolean;
}

type Plain = NativeStats & WorkerReport & ClusterReport & NodeFigures;
/** The names or the values of one label, or of several. */
type Labels = string | readonly string[];
/** The name of a figure, or a function that gives one, or figures by the values of a label. */
type Reading = keyof Plain | ((figures: NodeFigures) => number | readonly (readonly [value: Labels, figure: number])[]);

/** The library's two timers for the event loop cannot be turned off. They run once a day, and are not read. */
const UNUSED_TIMER_MS = 86_400_000;

/** All states of members, so that the metric also reports states with 0 members. */
const MEMBER_STATES = ['in', 'away', 'returning', 'drain', 'gone'] as const;

/** Names that end in _total are counters, all others are gauges. */
type MetricRow = readonly [name: string, help: string, reading: Reading, label?: Labels];

const METRICS: readonly MetricRow[] = [
  ['henge_up', '1 while the node serves its slots, also while it hands them over before a stop', isUp],
  ['henge_joining', '1 while the node does not serve only because it is joining the cluster', isJoining],
  [
    'henge_returning',
    '1 while the node does not serve only because it catches up after an absence',
    (figures) => Number(isOnlyReason('returning', figures)),
  ],
  ['henge_lease', '1 while the registry shows this node as alive', 'hasLease'],
  [
    'henge_registry_unwritable',
    '1 while a failover could not be written, as when the registry is out of space',
    ({ whyRegistryUnwritable }) => Number(whyRegistryUnwritable !== undefined),
  ],
  [
    'henge_registry_member_up',
    '1 for each member of etcd, and 0 while it is down as seen from this node; absent with other registries',
    ({ registry }) => registry?.members.map(({ name, fault }) => [name, Number(fault === undefined)]) ?? [],
    'member',
  ],
  [
    'henge_certificate_expiry_timestamp_seconds',
    'When a certificate that the node depends on expires; absent without TLS',
    ({ expiries }) => expiries.map(({ label, untilMs }) => [label, untilMs / 1_000]),
    'certificate',
  ],
  [
    'henge_file_refused',
    '1 while the node or its peers refuse this file; henge status says why',
    ({ certificate, files, quotas }) =>
      Object.entries({
        tls: certificate?.whyNotRenewed ?? certificate?.whyUnfit,
        users: files?.whyUsersRefused,
        secret: files?.whySecretRefused,
        quotas: quotas?.whyFileUnused,
      }).map(([file, why]) => [file, Number(why !== undefined)]),
    'file',
  ],
  ['henge_items', 'Items in the store', 'items'],
  ['henge_items_bytes', 'Bytes in live records, their headers included', 'bytes'],
  ['henge_memory_used_bytes', "The store's memory in use", 'memoryUsed'],
  ['henge_memory_limit_bytes', 'All the memory the store may use', 'memoryLimit'],
  ['henge_tombstones', 'Deleted keys remembered', 'tombstones'],
  ['henge_protected_bytes', 'Bytes of items that are protected from eviction, replicas included', 'protectedBytes'],
  ['henge_protected_limit_bytes', 'Most bytes that clients may protect (--max-protected)', 'protectedBytesMax'],
  [
    'henge_protected_reserve_bytes',
    "Protected bytes in the reserve and in Henge's own keys, which do not count against the limit",
    'protectedReserveBytes',
  ],
  [
    'henge_reserve_free_bytes',
    'Room in the reserve for Redis locks, indexes, rate limits and markers',
    'reserveBytesFree',
  ],
  [
    'henge_protected_after_node_loss_bytes',
    'Estimate of the most bytes that would count against the protected limit if one other member died',
    ({ topology, name, stats }) => {
      const used = shareBytesOf(stats);
      return worstLosses(topology, new Map([[name, used]])).get(name)?.bytes ?? used;
    },
  ],
  ['henge_connections', 'Client connections', 'open'],
  ['henge_redis_connections', 'Connections of Redis clients', 'redisClients'],
  ['henge_forwarder_connections', 'Connections on which other nodes forward requests to this one', 'forwarders'],
  ['henge_subscribers', 'Connections that have subscribed to channels', 'subscribers'],
  ['henge_watchers', 'Connections that watch keys', 'watchers'],
  ['henge_epoch', 'Epoch of the topology', ({ topology }) => topology.epoch],
  [
    'henge_in_sync',
    '1 while everything this node holds is in sync and served, apart from copies that a rebalance still brings it',
    isInSync,
  ],
  [
    'henge_clock_ahead_seconds',
    "How far this machine's clock is ahead of the cluster's time; negative: behind",
    ({ copies }) => (copies.clocks.aheadMs ?? 0) / 1_000,
  ],
  [
    'henge_clock_off',
    "1 while this machine's clock is so far off that other nodes lead instead of this one",
    'isClockOff',
  ],
  ['henge_coordinator', '1 while this node coordinates the cluster', 'isCoordinator'],
  ['henge_possible_loss_slots', 'Slots led here that may lack acknowledged writes', 'possibleLossSlots'],
  [
    'henge_lost_slots_total',
    'Slots of the cluster that lost acknowledged writes for good, over all incidents; it outlives restarts',
    ({ losses }) => losses?.slotsTotal ?? 0,
  ],
  [
    'henge_last_loss_timestamp_seconds',
    'When the cluster last lost acknowledged writes; 0 after henge losses --acknowledge, or after a week',
    ({ losses }) => (openLosses(losses, Date.now()).at(-1)?.atMs ?? 0) / 1_000,
  ],
  [
    'henge_index_lost',
    '1 for each Redis database in which an index has lost members, until henge losses --acknowledge',
    ({ losses }) => openIndexLosses(losses).map(({ database }) => [String(database), 1]),
    'database',
  ],
  [
    'henge_awaiting_slots',
    'Slots led here in which calls at quorum or all wait for absent copies if they need the old value',
    'awaitingSlots',
  ],
  ['henge_hidden_slots', 'Slots led here whose older items are misses, because they may be stale', 'hiddenSlots'],
  ['henge_stale_items_dropped_total', 'Items dropped because later writes may be missing', 'staleItemsDropped'],
  [
    'henge_rebalance_paused',
    '1 while an operator has paused the moving of data between nodes',
    ({ rebalance }) => Number(rebalance.isPaused),
  ],
  [
    'henge_under_replicated_slots',
    'Slots of the cluster with fewer copies than the replication factor, or than the most members it ever had if less',
    'underReplicatedSlots',
  ],
  [
    'henge_cut_slots',
    'Slots of the cluster whose leader cannot reach a living node that should get their writes',
    ({ topology, alive }) => cutLinksOf(topology, observeRecords(topology, alive)).slots,
  ],
  [
    'henge_peer_unreachable',
    '1 while this node has had no link for some seconds to a member that is not away',
    ({ copies, name, topology: { members } }) =>
      members
        .filter((member) => member.name !== name)
        .map((member) => [
          member.name,
          Number(member.state !== 'away' && [...copies.unreachable, ...(copies.stalled ?? [])].includes(member.name)),
        ]),
    'peer',
  ],
  [
    'henge_peer_round_trip_seconds',
    "Smoothed round trip to another node, including the wait behind the link's data",
    ({ copies }) =>
      copies.links.flatMap(({ peer, roundTripMs: ms }) => (ms === null ? [] : [[peer, ms / 1_000] as const])),
    'peer',
  ],
  [
    'henge_peer_replication_lag_seconds',
    'For how long another node has lacked a write of this one',
    ({ copies }) => copies.links.map(({ peer, lagMs }) => [peer, lagMs / 1_000]),
    'peer',
  ],
  ['henge_peer_link_slow', '1 while the link is much slower than others, and neither end is slow', slowLinks, 'peer'],
  [
    'henge_overloaded',
    "1 while clients ask for more than this node's network, replication or processor can carry",
    ({ overload }) => RESOURCES.map((resource) => [resource, Number(overload?.full.includes(resource) === true)]),
    'resource',
  ],
  [
    'henge_lagging',
    '1 while replicas on this node lag too far behind to serve nearest reads',
    ({ copies }) => Number(copies.isLagging === true),
  ],
  [
    'henge_member_slow',
    '1 for each member that is much slower than the others; absent for the rest',
    (figures) => judged(figures, 'isSlow').map(({ name }) => [name, 1]),
    'member',
  ],
  [
    'henge_member_demoted',
    '1 for each demoted member, with the cause slow or manual; absent for the rest',
    (figures) => judged(figures, 'isDemoted').map(({ name, isManual }) => [[name, isManual ? 'manual' : 'slow'], 1]),
    ['member', 'cause'],
  ],
  [
    'henge_member_bypassed',
    '1 for each demoted member that writes do not wait for; absent for the rest',
    (figures) => judged(figures, 'isBypassed').map(({ name }) => [name, 1]),
    'member',
  ],
  ['henge_hand_over_slots', 'Slots that this node still has to hand over or settle', 'handOvers'],
  [
    'henge_slots',
    'Slots this node leads',
    ({ copies, topology, slotsLed }) => (topology.next === undefined ? slotsLed : (copies.ledSlots ?? slotsLed)),
  ],
  [
    'henge_load_requests_per_second',
    'Requests that this node ran in the last 15 seconds, per second; without those that it forwarded',
    ({ load }) => load.requestsPerSecond,
  ],
  ['henge_load_target_ratio', "The share of the cluster's load that this node's weight asks for", targetOf],
  [
    'henge_rebalance_auto',
    '1 while the coordinator swaps leaders by itself if the load is uneven',
    ({ rebalance }) => Number(rebalance.isAuto),
  ],
  [
    'henge_swapped_slots',
    'Slots of the cluster that have a preferred leader because of a swap',
    ({ topology: { leaders = [] } }) => leaders.flatMap(({ slots }) => slots).length,
  ],
  ['henge_swaps_total', 'Swaps of leader and replica that this node has asked for, one for each slot', 'swapsAsked'],
  [
    'henge_sealed_seconds_max',
    'The longest time for which a hand-over kept a slot from taking writes',
    ({ stats }) => stats.sealedMicrosecondsMax / 1e6,
  ],
  ['henge_workers', 'Workers configured', 'workers'],
  ['henge_workers_ready', 'Workers serving', 'workersReady'],
  [
    'henge_memory_bytes',
    'Where the memory of the store is; all kinds together are henge_memory_limit_bytes',
    ({ stats }) => Object.entries(stats.memory),
    'kind',
  ],
  // Progress of the whole cluster; all 0 while the list of members does not change.
  [
    'henge_rebalance_slots',
    'Slots that get another leader or other copies, done and left',
    ({ rebalance: { slotsDone, slotsTotal } }) => progress(slotsDone, slotsTotal),
    'state',
  ],
  [
    'henge_rebalance_bytes',
    'Bytes of items that move between nodes, sent and left, as the nodes estimate it',
    ({ rebalance: { bytesDone, bytesTotal } }) => progress(bytesDone, bytesTotal),
    'state',
  ],
  ['henge_hits_total', "Apps' reads that got a usable value", 'hits'],
  ['henge_misses_total', "Apps' reads that got no usable value", 'misses'],
  ['henge_other_reads_total', 'Reads that are neither hits nor misses, as of tags, chunks and locks', 'otherReads'],
  ['henge_evictions_total', 'Items evicted to make room', 'evictions'],
  [
    'henge_evicted_items_total',
    'Evicted items by reason: memory was full, a streamed item found no room on arrival, or the index could not grow',
    ({ stats: { evictions, evictionsOnArrival, evictionsForIndex } }) => [
      ['memory', Math.max(0, evictions - evictionsOnArrival - evictionsForIndex)],
      ['arrival', evictionsOnArrival],
      ['index', evictionsForIndex],
    ],
    'reason',
  ],
  ['henge_index_rebuilds_total', "How often a segment's index moved all its entries at once", 'indexRebuilds'],
  ['henge_expirations_total', 'Items whose time to live was over', 'expirations'],
  ['henge_busy_total', 'Requests refused because of overload', 'busy'],
  ['henge_moved_total', 'Requests for slots that this node does not lead', 'moved'],
  ['henge_messages_published_total', 'Messages that clients published at this node', 'published'],
  ['henge_messages_delivered_total', 'Messages sent to subscribers, counted for each subscription', 'delivered'],
  ['henge_message_gaps_total', 'Times that a subscriber may have missed messages', 'messageGaps'],
  ['henge_redis_commands_total', 'Commands received from Redis clients', 'redisCommands'],
  ['henge_redis_redirects_total', 'Commands on the cluster port that got MOVED', 'redisRedirects'],
  [
    'henge_redis_refused_total',
    'Commands of Redis clients that were refused for a missing feature or at a limit that Redis does not have',
    ({ refusedCommands }) => refusedCommands.map(({ reason, command, count }) => [[reason, command], count]),
    ['reason', 'command'],
  ],
  [
    'henge_redis_last_refusal_timestamp_seconds',
    'When a command of a Redis client was last refused; absent before the first time',
    lastRefusals,
    'reason',
  ],
  [
    'henge_redis_degraded_reads_total',
    'Reads of Redis clients that replicas answered because the leader had failed, once for each slot of a command',
    'redisDegradedReads',
  ],
  [
    'henge_redis_writes_repeated_total',
    'Writes of Redis clients that were lost with their leader, and succeeded at the next one',
    'redisWritesRepeated',
  ],
  [
    'henge_redis_writes_uncertain_total',
    'Writes of Redis clients that ended unconfirmed, and may have been applied',
    'redisWritesUncertain',
  ],
  [
    'henge_redis_writes_dropped_total',
    'Writes of Redis clients that did not run, because no leader was found or the client had gone',
    'redisWritesDropped',
  ],
  ['henge_forwarded_total', "Clients' requests that this node sent to other nodes, repeats included", 'forwarded'],
  [
    'henge_forwarded_in_doubt_total',
    'Forwarded writes whose connection was lost before the response; they may have been applied',
    'forwardsInDoubt',
  ],
  ['henge_too_few_copies_total', 'Requests that were refused for lack of copies, repeats included', 'tooFewCopies'],
  [
    'henge_ungranted_requests_total',
    'Requests that were refused because the node reached too few peers, repeats included',
    'ungranted',
  ],
  ['henge_slowed_writes_total', 'Writes that were slowed to the pace of a copy', 'slowedWrites'],
  ['henge_out_of_memory_total', 'Writes refused for lack of memory', 'outOfMemory'],
  ['henge_protections_refused_total', 'Writes refused at the limit of protected bytes', 'protectionsRefused'],
  ['henge_protections_lost_total', 'Protected items that this node had no room to protect', 'protectionsLost'],
  ['henge_reserve_overflows_total', 'Writes and copies that found no room in the reserve', 'reserveOverflows'],
  ['henge_copy_refusals_total', 'Writes that a replica refused; they are sent to it again', 'refusals'],
  ['henge_events_total', 'Events (writes, deletions, expiries) sent to watchers, counted for each watcher', 'events'],
  ['henge_event_gaps_total', 'How often a watcher was told that it had missed events', 'eventGaps'],
  ['henge_protocol_errors_total', 'Connections closed for breaking the protocol', 'protocolErrors'],
  ['henge_received_bytes_total', 'Bytes received from clients', 'bytesIn'],
  ['henge_sent_bytes_total', 'Bytes sent to clients', 'bytesOut'],
  ['henge_scrubs_total', 'Segments checked after the death of a lock holder', 'scrubs'],
  ['henge_worker_restarts_total', 'Workers started in the place of dead ones', 'workerRestarts'],
  ['henge_connections_accepted_total', 'Connections accepted', 'accepted'],
  [
    'henge_connections_rejected_total',
    'Connections refused or dropped at a limit',
    (figures) => figures.report.refused + refusedFor('outOfDescriptors')(figures),
  ],
  [
    'henge_out_of_descriptors_total',
    'Connections refused or dropped for want of file descriptors; part of henge_connections_rejected_total',
    refusedFor('outOfDescriptors'),
  ],
  [
    'henge_certificates_refused_total',
    'Connections and HTTP requests refused because the certificate of a client or node was missing or not valid',
    refusedFor('certificatesRefused'),
  ],
  [
    'henge_http_dropped_total',
    'HTTP requests refused at a limit of memory or of a queue, and responses that could not be finished',
    ({ httpDropped }) => httpDropped,
  ],
  ['henge_connections_timed_out_total', 'Connections closed after too long a silence', 'timedOut'],
  ['henge_worker_cpu_seconds_total', 'Processor time of the workers', 'cpuSeconds'],
  [
    'henge_members',
    'Members of the cluster, by what the topology says of them',
    ({ topology: { members } }) =>
      MEMBER_STATES.map((state) => [state, members.filter((member) => standingOf(member) === state).length]),
    'state',
  ],
  [
    'henge_peer_clock_ahead_seconds',
    "How far another node's clock is ahead of this machine's, measured by heartbeats",
    ({ copies, topology: { members } }) =>
      members.flatMap(({ name, number }) => {
        const aheadMs = copies.clocks.peersAheadMs[number];
        return aheadMs === undefined ? [] : [[name, aheadMs / 1_000] as const];
      }),
    'peer',
  ],
];

function isOnlyReason(code: string, figures: NodeFigures): boolean {
  const { reasons } = examine(figures);
  return reasons.length === 1 && reasons[0]?.code === code;
}

/** A node that drains before it stops is unready, so that it gets no new clients. It may serve for hours yet. */
function isUp(figures: NodeFigures): number {
  return Number(figures.isReady || isOnlyReason('draining', figures));
}

function isInSync({ copies, topology: { epoch }, self }: NodeFigures): number {
  const isReceiving = copies.epoch === epoch && copies.isOnlyReceiving === true && self?.isJoining !== true;
  const isServed = !copies.hiddenSlots && !copies.awaitingSlots;
  return Number((copies.syncedEpoch === epoch || isReceiving) && copies.isLagging !== true && isServed);
}

/** A new node waits for its data, or for the end of another membership change. Both may take hours. */
function isJoining(figures: NodeFigures): number {
  const { reasons } = examine(figures);
  const isQueued = figures.topology.next !== undefined;
  const waits = reasons.filter(({ code }) => code === 'joining' || (code === 'not-a-member' && isQueued));
  return Number(waits.length > 0 && waits.length === reasons.length);
}

const judged = ({ peers }: NodeFigures, as: 'isSlow' | 'isDemoted' | 'isBypassed') =>
  peers?.slowness.nodes.filter((node) => node[as]) ?? [];

function slowLinks({ name, copies, peers }: NodeFigures): [peer: string, isSlow: number][] {
  const ends = peers?.slowness.links.flatMap(({ nodes }) => (nodes.includes(name) ? nodes : [])) ?? [];
  return copies.links.map(({ peer }) => [peer, Number(ends.includes(peer))]);
}

function refusedFor(reason: keyof RefusalCounts): (figures: NodeFigures) => number {
  return ({ report, httpRefusals }) => report[reason] + httpRefusals[reason];
}

function lastRefusals({ refusedCommands }: NodeFigures): [reason: string, seconds: number][] {
  const oldestFirst = [...refusedCommands].reverse();
  return [...new Map(oldestFirst.map(({ reason, agoMs }) => [reason, Math.round((Date.now() - agoMs) / 1_000)]))];
}

const NO_LOADS: Loads = new Map();

function targetOf({ topology, name }: NodeFigures): number {
  return sharesOf(topology, NO_LOADS).nodes.find((node) => node.name === name)?.target ?? 0;
}

const progress = (done: number, total: number) => [['done', done] as const, ['left', total - done] as const];

type HistogramRow = readonly [name: string, help: string, read: (figures: NodeFigures) => Labelled[], label?: string];

const HISTOGRAMS: readonly HistogramRow[] = [
  [
    'henge_command_duration_seconds',
    'From the bytes of a request that were read to the bytes of its answer that were written, by command',
    (figures) =>
      TIMED.filter((what) => what !== 'javascript' && what !== 'lock').map((command) => ({
        labels: { command },
        durations: durationsOf(figures, command),
      })),
    'command',
  ],
  [
    'henge_javascript_wait_seconds',
    'How long control frames and lost connections waited for JavaScript; clients do not',
    (figures) => [{ labels: {}, durations: durationsOf(figures, 'javascript') }],
  ],
  [
    'henge_lock_wait_seconds',
    'How long requests waited for the lock that JavaScript takes to work on the copies',
    (figures) => [{ labels: {}, durations: durationsOf(figures, 'lock') }],
  ],
];

const BUILD_INFO = {
  name: 'henge_build_info',
  help: 'Always 1; the labels say what runs',
  labelNames: ['version', 'node', 'node_version', 'commit'],
};

const listOf = (labels: Labels = []): readonly string[] => (typeof labels === 'string' ? [labels] : labels);
const isCounter = (name: string): boolean => name.endsWith('_total');

/** Lists the metrics for docs/reference/metrics.md. */
export function describeMetrics() {
  const describe = ([name, help, , label]: MetricRow | HistogramRow) => ({
    name,
    help,
    labelNames: listOf(label),
    type: isCounter(name) ? 'counter' : 'gauge',
  });
  const histograms = HISTOGRAMS.map((row) => ({ ...describe(row), type: 'histogram' }));
  const usage = USAGE_METRICS.map(({ name, help, labelNames, type = 'gauge' }) => ({ name, help, labelNames, type }));
  return {
    node: [{ ...BUILD_INFO, type: 'gauge' }, ...METRICS.map(describe), ...histograms, ...usage],
    relay: RELAY_METRICS.map(describe),
  };
}

export class Metrics {
  readonly #registry = new Registry();
  /** Made at the first scrape with links to other regions. */
  #relayRegistry: Registry | undefined;
  readonly #eventLoop = new EventLoopLag();
  readonly #usage: UsageMetrics;
  #lag = NO_LAG;
  #figures: NodeFigures;
  /** The text for all scrapes in this iteration of the event loop. */
  #text: Promise<string> | undefined;

  /** `read` is called once for each scrape. */
  constructor(
    private readonly read: () => NodeFigures,
    askUsage: AskUsage,
  ) {
    this.#usage = new UsageMetrics(askUsage);
    this.#figures = read();
    const registers = [this.#registry];
    collectDefaultMetrics({
      register: this.#registry,
      eventLoopMonitoringPrecision: UNUSED_TIMER_MS,
      eventLoopUtilizationTimeout: UNUSED_TIMER_MS,
    });
    for (const kind of ['summary', 'histogram']) {
      this.#registry.removeSingleMetric(`nodejs_eventloop_utilization_${kind}`);
    }
    for (const statistic of LAG_STATISTICS) {
      const name = `nodejs_eventloop_lag_${statistic}_seconds`;
      const help = `Lag of the event loop since the last scrape: ${statistic}`;
      this.#registry.removeSingleMetric(name);
      const gauge: Gauge = new Gauge({ name, help, registers, collect: () => gauge.set(this.#lag[statistic]) });
    }
    const build = { version: VERSION, node: this.#figures.name, node_version: process.version, commit: COMMIT };
    new Gauge({ ...BUILD_INFO, registers }).set(build, 1);

    this.#register(METRICS, this.#registry);
    for (const [name, help, read] of HISTOGRAMS) {
      this.#registry.registerMetric(histogramOf(name, help, () => read(this.#figures)) as Gauge);
    }
  }

  #register(rows: readonly MetricRow[], registry: Registry): Registry {
    const figures = (): NodeFigures => this.#figures;
    for (const [name, help, reading, label] of rows) {
      const Metric = isCounter(name) ? Counter : Gauge;
      new Metric({
        name,
        help,
        labelNames: listOf(label),
        registers: [registry],
        collect: function (this: Counter | Gauge) {
          const read = typeof reading === 'function' ? reading(figures()) : Number(plain(figures())[reading]);
          this.reset();
          if (typeof read === 'number') this.inc(read);
          else for (const [value, figure] of read) this.labels(...listOf(value)).inc(figure);
        },
      });
    }
    return registry;
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  /** `within`: the prefixes of the keys that the caller may see. */
  async text(within: readonly string[]): Promise<string> {
    return (await Promise.all([this.#commonText(), this.#usage.text(within)])).join('\n');
  }

  /** Scrapes in the same iteration of the event loop share one text, because making it takes milliseconds. */
  #commonText(): Promise<string> {
    if (this.#text !== undefined) return this.#text;
    const figures = this.read();
    // A client may correct a hit into a miss, and Prometheus takes a counter that falls for a restart.
    const hits = Math.max(figures.stats.hits, this.#figures.stats.hits);
    this.#figures = { ...figures, stats: { ...figures.stats, hits } };
    this.#lag = this.#eventLoop.take();
    this.#text = this.#figures.regions === undefined ? this.#registry.metrics() : this.#textWithRelay();
    setImmediate(() => {
      this.#text = undefined;
    });
    return this.#text;
  }

  async #textWithRelay(): Promise<string> {
    this.#relayRegistry ??= this.#register(RELAY_METRICS, new Registry());
    return (await Promise.all([this.#registry.metrics(), this.#relayRegistry.metrics()])).join('\n');
  }
}

const plain = (figures: NodeFigures): Plain => ({ ...figures.stats, ...figures.report, ...figures.copies, ...figures });

const durationsOf = ({ stats }: NodeFigures, what: (typeof TIMED)[number]): Durations =>
  stats.durations[TIMED.indexOf(what)] as Durations;

interface Labelled {
  readonly labels: Readonly<Record<string, string>>;
  readonly durations: Durations;
}

/** A histogram of buckets that native code has filled. The library's own histogram takes only single observations. */
const histogramOf = (name: string, help: string, read: () => readonly Labelled[]): object => ({
  name,
  help,
  get: async () => ({ name, help, type: 'histogram', values: read().flatMap((one) => valuesOf(name, one)) }),
});

function valuesOf(name: string, { labels, durations: { microseconds, seconds } }: Labelled): readonly object[] {
  let seen = 0;
  const buckets = microseconds.slice(0, -1).map((count, power) => {
    seen += count;
    return { value: seen, labels: { ...labels, le: 2 ** power / 1e6 }, metricName: `${name}_bucket` };
  });
  const count = microseconds.reduce((sum, number) => sum + number, 0);
  return [
    ...buckets,
    { value: count, labels: { ...labels, le: '+Inf' }, metricName: `${name}_bucket` },
    { value: seconds, labels, metricName: `${name}_sum` },
    { value: count, labels, metricName: `${name}_count` },
  ];
}
