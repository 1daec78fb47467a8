/**
 * Judges a cluster from its topology and its members' statistics. This is the one place that does: `henge status`,
 * `top`, `doctor`, `/v1/cluster` and the dashboard show what is found here. status/health.ts judges a single node.
 *
 * A *problem* needs an operator. A *warning* is a consequence of a problem, or passes by itself, or can wait. The steps
 * of a planned change are neither: they show in a member's `condition`.
 */
import {
  type AliveRecord,
  causesText,
  hasSlot,
  type LossSummary,
  OLDEST_RELEASE,
  openIndexLosses,
  openLosses,
} from '../cluster/index.js';
import { skewFinding } from '../formats/tag-skew.js';
import { count, percent } from '../formats/wording.js';
import {
  type CutSlots,
  cutSlotsCounter,
  type LargeSlots,
  laggingIn,
  type MemoryKinds,
  type Observation,
  type Observations,
  type Redundancy,
  type RedundancySource,
  redundancyOf,
  SLOTS,
  tagSkewsOf,
  withoutBypass,
} from '../ring/index.js';
import type { RefusedCommand } from '../store/index.js';
import { FAILING_CALLS, FAILING_KINDS } from './failing-calls.js';
import { type Finding, HEALTHY, type HealthReport } from './health.js';
import { joinLost, type LostNode } from './lost-nodes.js';
import { type Overload, type OverloadFinding, overloadFindings, type Resource } from './overload.js';
import { reserveFindings, type ShareFinding, type ShareStats, shareFindings } from './protected-share.js';
import { refusalWarning } from './refused-commands.js';
import type { RegionWarning } from './region-warnings.js';
import { type RegistryFinding, type RegistryHealth, registryFindings, type Witness } from './registry.js';
import type { Holdings, PeerFigures } from './reports.js';
import { type Measured, measuredOf, type SlownessFinding, slownessFindings } from './slowness.js';
import { type ValueLimitStats, valueLimitFindings } from './value-limits.js';

/** A node that has just started may not have been dialled again yet, or been taken back by the coordinator. */
const DIALLED_WITHIN_MS = 5_000;
const TAKEN_BACK_WITHIN_MS = 15_000;
/** A partition of a large cluster cuts thousands of links. So many get a finding and a count of their own. */
const LINKS_NAMED_MAX = 8;
const REMOVAL_RISK = 'Removing it loses the items of which it has the last copy.';
/** A node's warnings that become findings of the cluster with other codes than `node-warning`. */
const WITH_OWN_FINDING: readonly Finding['code'][] = ['registry-unwritable', 'registry-member-down', ...FAILING_KINDS];

interface Member {
  readonly name: string;
  readonly number: number;
  readonly address: string;
  readonly state: string;
  readonly isJoining?: boolean;
  readonly isResting?: boolean;
  readonly isDemoted?: boolean;
  readonly isBypassed?: boolean;
}

export interface AssessedTopology extends RedundancySource {
  readonly epoch: number;
  readonly members: readonly Member[];
}

type NodeFindings = Pick<HealthReport, 'reasons' | 'warnings'>;

/** The parts of a node's STATS that count here. The in-memory node of `henge dev` has few of them. */
export interface MemberStats extends Partial<Holdings>, Partial<PeerFigures>, Partial<ValueLimitStats>, ShareStats {
  readonly findings?: NodeFindings;
  readonly isCoordinator?: boolean;
  readonly epoch?: number;
  readonly uptimeMs?: number;
  readonly unreachable?: readonly string[];
  readonly items?: number;
  readonly memory?: MemoryKinds;
  readonly largeSlots?: LargeSlots;
  readonly slots?: number;
  readonly possibleLossSlots?: number;
  readonly hiddenSlots?: number;
  readonly takingOverSlots?: number;
  readonly awaitingSlots?: number;
  readonly usersFingerprint?: string;
  readonly losses?: LossSummary;
  readonly overload?: Overload;
  readonly registry?: RegistryHealth;
  readonly lostNodes?: readonly LostNode[];
  readonly refusedCommands?: readonly RefusedCommand[];
}

/** By member name: its statistics, or why it gave none. */
export type StatsResponses = ReadonlyMap<string, MemberStats | string>;

export interface ClusterFinding {
  readonly level: 'problem' | 'warning';
  /** Stable, for scripts. */
  readonly code:
    | 'no-majority'
    | 'no-answer'
    | 'kept-out'
    | 'not-serving'
    | 'cut-link'
    | 'calls-failing'
    | 'items-hidden'
    | 'registry-unwritable'
    | 'writes-lost'
    | 'index-lost'
    | 'node-lost'
    | 'under-replicated'
    | 'hash-tag'
    | 'node-warning'
    | 'redis-refused'
    | 'users-differ'
    | 'value-limits-differ'
    | RegistryFinding['code']
    | OverloadFinding['code']
    | SlownessFinding['code']
    | ShareFinding['code']
    | RegionWarning['code'];
  readonly nodes: readonly string[];
  readonly text: string;
  /** The resources that are full in an overload. */
  readonly resources?: readonly Resource[];
  /** The error, the clients or the keys behind it. */
  readonly cause?: string;
  /** What to do. */
  readonly remedy?: string;
}

export interface MemberAssessment extends Measured {
  readonly name: string;
  /**
   * For people: its state, or `joining`, `demoted`, `starting`, `stopping`, `orphaned`, `unreachable`, `not serving`.
   */
  readonly condition: string;
  /** A finding of the level `problem` names it. */
  readonly hasProblem: boolean;
  /** Other nodes lead its slots. */
  readonly isDemoted: boolean;
  /** Writes do not wait for it. */
  readonly isBypassed: boolean;
  /** Items of the slots that it leads. */
  readonly ledItems: number;
}

export interface CutLink extends CutSlots {
  /** The first cannot reach the second. */
  readonly nodes: readonly [string, string];
  readonly isBothWays: boolean;
}

export interface Assessment extends Redundancy {
  /** Each item once, however many copies it has. An estimate on large nodes, and while slots move. */
  readonly distinctItems: number;
  /** Only the first few, if there are many. */
  readonly cutLinks: readonly CutLink[];
  /** Slots that any cut link affects. */
  readonly cutSlots: number;
  readonly members: readonly MemberAssessment[];
  /** Former members that the cluster has given up lately. */
  readonly lost: readonly LostNode[];
  /** Problems first. */
  readonly findings: readonly ClusterFinding[];
}

/** A member with its response. */
interface Node extends Member, NodeFindings {
  readonly stats: MemberStats | undefined;
  readonly whySilent: string | undefined;
}

export function assess(
  topology: AssessedTopology,
  responses: StatsResponses,
  ofRegions: readonly RegionWarning[] = [],
): Assessment {
  const nodes = withoutBypass(topology).members.map((member): Node => {
    const response = responses.get(member.name);
    const isSilent = typeof response !== 'object';
    const stats = isSilent ? undefined : response;
    const { reasons, warnings } = stats?.findings ?? HEALTHY;
    return { ...member, reasons, warnings, stats, whySilent: isSilent ? response : undefined };
  });
  const observed = observe(nodes, topology.epoch);
  const redundancy = redundancyOf(topology, observed);
  const links = cutLinksOf(topology, observed);
  const keptOut = new Set(nodes.flatMap(({ stats }) => stats?.keptOut ?? []));
  const statsByName = new Map(nodes.flatMap(({ name, stats }) => (stats ? [[name, stats] as const] : [])));
  const lost = joinLost(
    nodes.flatMap(({ stats }) => stats?.lostNodes ?? []),
    topology,
  );
  const findings = [
    ...majorityFindings(nodes),
    ...registryFindings(nodes.filter(({ stats }) => stats !== undefined).map(witnessOf)),
    ...keptOut.values().map(keptOutFinding),
    ...nodes
      .filter(({ name }) => !keptOut.has(name))
      .flatMap((node) => nodeFindings(node, observed.get(node.number)?.isSilent === true)),
    ...linkFindings(links, topology.rf > 1 && nodes.every(({ state }) => state === 'in' || state === 'drain')),
    ...failingFindings(nodes, redundancy, topology.rf),
    ...unwritableFindings(nodes),
    ...nodes.flatMap(hiddenFindings),
    ...doubtFindings(nodes),
    ...lossFindings(nodes),
    ...indexLossFindings(nodes),
    ...overloadFindings(nodes),
    ...slownessFindings(nodes),
    ...lost.map(lostFinding),
    ...copyFindings(nodes, redundancy, { topology, observed }),
    ...tagFindings(nodes, topology.rf),
    ...shareFindings(topology, statsByName),
    ...reserveFindings(statsByName),
    ...refusalFindings(nodes),
    ...usersFindings(nodes),
    ...valueLimitFindings(nodes),
    ...ofRegions.map(({ code, text, remedy }): ClusterFinding => ({ level: 'warning', code, nodes: [], text, remedy })),
  ].sort((a, b) => Number(b.level === 'problem') - Number(a.level === 'problem'));
  const members = nodes.map((node) => ({
    name: node.name,
    condition: conditionOf(node),
    hasProblem: findings.some(({ level, nodes: named }) => level === 'problem' && named.includes(node.name)),
    ledItems: ledItemsOf(node, nodes),
    isDemoted: node.isDemoted === true,
    isBypassed: node.isBypassed === true,
    ...measuredOf(node.name, nodes),
  }));
  const distinctItems = members.reduce((sum, { ledItems }) => sum + ledItems, 0);
  return { ...redundancy, distinctItems, cutLinks: links.named, cutSlots: links.slots, members, lost, findings };
}

/** What the members' alive records tell of them. A node's new copies count only when all are complete. */
export function observeRecords(topology: AssessedTopology, alive: ReadonlyMap<string, AliveRecord>): Observations {
  const present = topology.members.filter(({ name, state }) => state !== 'away' && alive.has(name));
  return new Map(
    present.map(({ name, number }): [number, Observation] => {
      const { unreachable = [], syncedEpoch, possibleLossSlots } = alive.get(name) as AliveRecord;
      const isInSync = syncedEpoch === topology.epoch && possibleLossSlots === 0;
      const cut = present.filter((other) => unreachable.includes(other.name)).map((other) => other.number);
      return [number, { unreachable: cut, isComplete: isInSync ? () => true : undefined }];
    }),
  );
}

function observe(nodes: readonly Node[], epoch: number): Observations {
  const present = nodes.filter(({ state }) => state !== 'away');
  const witnesses = present.filter(({ stats }) => stats?.unreachable !== undefined && !isNew(stats, DIALLED_WITHIN_MS));
  const misses = ({ stats }: Node, { name }: Node): boolean => stats?.unreachable?.includes(name) === true;
  // The caller may be behind the cut link too. A member is alive if some nodes have lost it and others have not.
  const lives = (node: Node): boolean =>
    node.stats !== undefined ||
    (node.state !== 'away' && new Set(witnesses.map((witness) => misses(witness, node))).size === 2);
  const targets = present.filter((node) => lives(node) && !isNew(node.stats, DIALLED_WITHIN_MS));
  return new Map(
    nodes.map((node): [number, Observation] => {
      const cut = witnesses.includes(node) ? targets.filter((target) => misses(node, target)) : [];
      const unreachable = cut.map(({ number }) => number);
      return [node.number, { isSilent: !lives(node), unreachable, isComplete: completenessOf(node.stats, epoch) }];
    }),
  );
}

const isNew = (stats: MemberStats | undefined, ms: number): boolean => (stats?.uptimeMs ?? ms) < ms;

function completenessOf(stats: MemberStats | undefined, epoch: number): Observation['isComplete'] {
  if (stats?.incomplete === undefined || stats.epoch !== epoch) return undefined;
  const bits = Buffer.from(stats.incomplete, 'base64');
  return (slot) => bits.length === 0 || !hasSlot(bits, slot);
}

interface Links {
  readonly named: readonly CutLink[];
  readonly unnamed: number;
  readonly slots: number;
}

export function cutLinksOf(topology: AssessedTopology, observed: Observations): Links {
  const misses = (from: number, to: number): boolean => observed.get(from)?.unreachable?.includes(to) === true;
  const pairs = topology.members.flatMap((from, at) =>
    topology.members
      .filter((to, other) => misses(from.number, to.number) && (at < other || !misses(to.number, from.number)))
      .map((to) => [from, to] as const),
  );
  if (pairs.length === 0) return { named: [], unnamed: 0, slots: 0 };
  const countSlots = cutSlotsCounter(topology);
  const named = pairs.slice(0, LINKS_NAMED_MAX).map(([one, other]): CutLink => {
    const ends = [one.number, other.number];
    const slots = countSlots((from, to) => ends.includes(from) && ends.includes(to) && misses(from, to));
    return { nodes: [one.name, other.name], isBothWays: misses(other.number, one.number), ...slots };
  });
  return { named, unnamed: pairs.length - named.length, slots: countSlots(misses).slots };
}

function linkFindings({ named, unnamed, slots: slotsInAll }: Links, hasSpareCopies: boolean): ClusterFinding[] {
  // Without replicas, or while some are absent or behind, a node may have the last copy of its items.
  const meanwhile = hasSpareCopies
    ? 'Meanwhile one of them steps aside, if it runs a release after 0.7.0.'
    : 'Neither steps aside if it has the last copy of some items.';
  const remedy = `Mend the network between them. ${meanwhile}`;
  const findings = named.map(({ nodes, isBothWays, slots, noQuorumSlots }): ClusterFinding => {
    const [from, to] = nodes;
    const link = isBothWays ? `${from} and ${to} cannot reach each other` : `${from} cannot reach ${to}`;
    const failing = noQuorumSlots === slots ? 'there' : `in ${count(noQuorumSlots)} of them`;
    const writes = noQuorumSlots === 0 ? '' : `, and writes fail ${failing}`;
    const effect = slots === 0 ? 'requests cannot be forwarded' : `${count(slots)} slots miss a copy${writes}`;
    return { level: 'problem', code: 'cut-link', nodes, text: `${link}: ${effect}`, remedy };
  });
  const text = `${count(unnamed)} more links are cut; all cut links together affect ${count(slotsInAll)} slots`;
  return unnamed === 0 ? findings : [...findings, { level: 'problem', code: 'cut-link', nodes: [], text }];
}

/** Whether a reason not to serve is a step of a planned change. */
function isPlanned({ code }: Finding, { stats, state, isJoining, isResting }: Node): boolean {
  if (code === 'joining' || code === 'returning' || code === 'draining') return true;
  // A node's health follows the topology half a second late, and a small join takes less. A drained node says this too.
  if (code === 'not-a-member') return isJoining === true || state === 'drain' || (stats?.slots ?? 0) > 0;
  if (code === 'away' && (state !== 'away' || isResting === true)) return true;
  return (code === 'away' || code === 'starting') && isNew(stats, TAKEN_BACK_WITHIN_MS);
}

const faultsOf = (node: Node): Finding[] => node.reasons.filter((reason) => !isPlanned(reason, node));

const warningOf = ({ warnings }: Node, meant: Finding['code']): Finding | undefined =>
  warnings.find(({ code }) => code === meant);

function conditionOf(node: Node): string {
  const { stats, state, isJoining } = node;
  if (stats === undefined) return state === 'away' ? state : 'unreachable';
  const says = (meant: Finding['code']): boolean => node.reasons.some(({ code }) => code === meant);
  if (says('orphaned') && state !== 'away') return 'orphaned';
  if (faultsOf(node).length > 0) return state === 'away' ? state : 'not serving';
  if (says('draining') && state !== 'drain') return 'stopping';
  if (says('starting')) return 'starting';
  if (state !== 'in') return state;
  if (isJoining === true) return 'joining';
  return node.isDemoted === true ? 'demoted' : state;
}

/** Holds only if no node that responds can serve. Otherwise those that cannot are cut off, and say so themselves. */
function majorityFindings(nodes: readonly Node[]): ClusterFinding[] {
  const responding = nodes.filter(({ stats }) => stats !== undefined);
  const isAwaitedByAll = ({ name }: Node): boolean => responding.every(({ stats }) => stats?.awaited?.includes(name));
  const silent = responding.length === 0 ? [] : nodes.filter(isAwaitedByAll).map(({ name }) => name);
  if (silent.length === 0) return [];
  const [are, them] = silent.length === 1 ? ['is', 'it'] : ['are', 'them'];
  const text =
    `the cluster refuses all calls: ${silent.join(', ')} ${are} silent, ` +
    'and a node serves only with more than half of the members';
  const command = `henge remove ${silent.join(' ')}`;
  const hasRegistry = responding.some((node) => !warningOf(node, 'no-lease'));
  const remedy =
    `Bring ${them} back. Or switch ${them} off, since a node that wakes could serve old values, ` +
    `${hasRegistry ? '' : 'restore the registry, '}and end the wait with: ${command}. ` +
    'That loses the items which have no other copy.';
  return [{ level: 'problem', code: 'no-majority', nodes: silent, text, remedy }];
}

function keptOutFinding(name: string): ClusterFinding {
  const text = `${name} runs a release before ${OLDEST_RELEASE}, and is kept out`;
  return {
    level: 'problem',
    code: 'kept-out',
    nodes: [name],
    text,
    remedy: 'Stop it, and start it with this version.',
  };
}

function nodeFindings(node: Node, isSilent: boolean): ClusterFinding[] {
  const { name, address, state, isJoining, stats, whySilent } = node;
  const nodes = [name];
  if (stats === undefined) {
    const text = `${name} does not answer at ${address}`;
    // If it lives, the finding of its cut link is the problem.
    if (!isSilent) return [{ level: 'warning', code: 'no-answer', nodes, text }];
    // The other nodes have reached a member at its address before.
    const way = isJoining
      ? 'does --advertise give an address that the other nodes reach'
      : 'is the network to it working';
    const remedy =
      state === 'away'
        ? `Start it again, open the firewall to it, or give it up with henge remove ${name}. ${REMOVAL_RISK}`
        : `Is it running, and ${way}?`;
    return [{ level: 'problem', code: 'no-answer', nodes, text, ...(whySilent && { cause: whySilent }), remedy }];
  }
  const others = node.warnings.filter(({ code }) => !WITH_OWN_FINDING.includes(code));
  return [
    ...faultsOf(node).map(
      ({ code, text }): ClusterFinding => ({
        level: 'problem',
        code: 'not-serving',
        nodes,
        text: code === 'orphaned' ? `${name}: ${text}` : `${name} does not serve: ${text}`,
      }),
    ),
    ...others.map(
      ({ text }): ClusterFinding => ({ level: 'warning', code: 'node-warning', nodes, text: `${name}: ${text}` }),
    ),
  ];
}

function failingFindings(nodes: readonly Node[], { copiesMin }: Redundancy, rf: number): ClusterFinding[] {
  // A node's warning outlasts its cause by some seconds. A rolling restart need not wait for that.
  const kinds = FAILING_KINDS.filter((kind) => kind !== 'too-few-copies' || copiesMin < rf);
  return kinds.flatMap((kind): ClusterFinding[] => {
    const { text, remedy } = FAILING_CALLS[kind];
    const names = nodes.filter((node) => warningOf(node, kind)).map(({ name }) => name);
    if (names.length === 0) return [];
    return [{ level: 'problem', code: 'calls-failing', nodes: names, text: `${names.join(', ')}: ${text}`, remedy }];
  });
}

function refusalFindings(nodes: readonly Node[]): ClusterFinding[] {
  const commandsOf = ({ stats }: Node) => stats?.refusedCommands ?? [];
  const names = nodes.filter((node) => commandsOf(node).length > 0).map(({ name }) => name);
  if (names.length === 0) return [];
  return [{ level: 'warning', code: 'redis-refused', nodes: names, ...refusalWarning(nodes.flatMap(commandsOf)) }];
}

function tagFindings(nodes: readonly Node[], rf: number): ClusterFinding[] {
  const holders = nodes.map(({ stats, ...node }) => ({
    ...node,
    memory: stats?.memory,
    largeSlots: stats?.largeSlots,
  }));
  const finding = skewFinding(tagSkewsOf(holders, rf));
  return finding === undefined ? [] : [{ level: 'warning', ...finding }];
}

function hiddenFindings({ name, stats: { hiddenSlots = 0 } = {} }: Node): ClusterFinding[] {
  if (hiddenSlots === 0) return [];
  const text = `${name} may have missed writes, and hides older items of ${count(hiddenSlots)} slots`;
  const remedy = 'Start the nodes that are down. If one is gone for good, give it up with henge remove.';
  return [{ level: 'problem', code: 'items-hidden', nodes: [name], text, remedy }];
}

const witnessOf = (node: Node): Witness => ({
  name: node.name,
  registry: node.stats?.registry,
  mayHaveLease: node.reasons.length === 0 && !warningOf(node, 'no-lease'),
});

function unwritableFindings(nodes: readonly Node[]): ClusterFinding[] {
  const refused = nodes.filter((node) => warningOf(node, 'registry-unwritable'));
  if (refused[0] === undefined) return [];
  const names = refused.map(({ name }) => name);
  const text = `${names.join(', ')}: ${warningOf(refused[0], 'registry-unwritable')?.text}`;
  const remedy = "Check the registry's free space and the nodes' rights there. Stop no node until then.";
  return [{ level: 'problem', code: 'registry-unwritable', nodes: names, text, remedy }];
}

function usersFindings(nodes: readonly Node[]): ClusterFinding[] {
  const fingerprints = [...new Set(nodes.flatMap(({ stats }) => stats?.usersFingerprint ?? []))];
  if (fingerprints.length < 2) return [];
  const groups = fingerprints.map((one) =>
    nodes.flatMap(({ name, stats }) => (stats?.usersFingerprint === one ? name : [])),
  );
  const text = `users or passwords differ between nodes: ${groups.map((names) => names.join(', ')).join(' versus ')}`;
  const remedy = 'Copy the newest users file to all nodes.';
  return [{ level: 'warning', code: 'users-differ', nodes: groups.flat(), text, remedy }];
}

function doubtFindings(nodes: readonly Node[]): ClusterFinding[] {
  const absent = nodes.filter(({ state }) => state === 'away').map(({ name }) => name);
  const awaited = absent.length > 0 ? `for ${absent.join(', ')}` : 'until the other copies are merged';
  return nodes.flatMap(({ name, stats = {} }): ClusterFinding[] => {
    const { possibleLossSlots = 0, awaitingSlots = 0, takingOverSlots } = stats;
    // A failover alone is routine, and `henge status` has a line for it.
    if (possibleLossSlots === 0 || (possibleLossSlots === takingOverSlots && awaitingSlots === 0)) return [];
    const doubt = `${name} may lack acknowledged writes in ${count(possibleLossSlots)} slots`;
    const waits = `in ${count(awaitingSlots)} of them, calls at quorum or all that need the old value wait ${awaited}`;
    const text = awaitingSlots > 0 ? `${doubt}; ${waits}` : doubt;
    const effect = `${awaitingSlots > 0 ? 'end the wait and ' : ''}give those writes up`;
    const remedy = `Bring ${absent.join(', ')} back, or ${effect} with henge remove ${absent.join(' ')}.`;
    return [{ level: 'warning', code: 'node-warning', nodes: [name], text, ...(absent.length > 0 && { remedy }) }];
  });
}

/** A warning, because nothing is left to repair, and scripts wait for `henge status` to succeed after a restart. */
function lossFindings(nodes: readonly Node[]): ClusterFinding[] {
  const [last, ...earlier] = openLosses(
    newestOf(nodes.flatMap(({ stats }) => stats?.losses ?? [])),
    Date.now(),
  ).toReversed();
  if (last === undefined) return [];
  const extent = `${count(last.slots)} slots (${percent(last.slots, SLOTS)})`;
  const more = earlier.length > 0 ? `; earlier losses: ${earlier.length}` : '';
  const where = last.lostOn?.length ? `, with the copies on ${last.lostOn.join(', ')}` : '';
  const time = new Date(last.atMs).toISOString();
  const text = `acknowledged writes were lost, or may have been, in ${extent} at ${time}${where}${more}`;
  const remedy =
    'Check what apps cannot load again, such as sessions and counters, and flush the caches of Redis libraries that ' +
    'have tags. Then run henge losses --acknowledge.';
  return [{ level: 'warning', code: 'writes-lost', nodes: last.nodes, text, remedy }];
}

const newestOf = (summaries: readonly LossSummary[]): LossSummary | undefined =>
  summaries.toSorted((a, b) => b.counter - a.counter)[0];

/** The flush comes second, or the acknowledgement could end the warning of a loss that follows it. */
function indexLossFindings(nodes: readonly Node[]): ClusterFinding[] {
  const newest = newestOf(nodes.flatMap(({ stats }) => (stats?.losses?.indexes ? stats.losses : [])));
  return openIndexLosses(newest).map((loss) => {
    const [{ database }, time] = [loss, new Date(loss.atMs).toISOString()];
    const text = `invalidations by tag may miss entries in Redis database ${database}: ${causesText(loss)} (${time})`;
    const flush = `flush the libraries' caches in database ${database}, or all of it: redis-cli -n ${database} FLUSHDB`;
    const remedy = `End the cause, and run henge losses --acknowledge. Then ${flush}`;
    return { level: 'warning', code: 'index-lost', nodes: loss.nodes, text, remedy };
  });
}

function lostFinding({ name, atMs }: LostNode): ClusterFinding {
  const text = `${name} is lost: it left without a drain, and was given up at ${new Date(atMs).toISOString()}`;
  const remedy = 'Start it again, or add a node in its place. This warning ends when it is back, or after a day.';
  return { level: 'warning', code: 'node-lost', nodes: [name], text, remedy };
}

function copyFindings(
  nodes: readonly Node[],
  { copiesMin, underReplicatedSlots }: Redundancy,
  { topology, observed }: { readonly topology: AssessedTopology; readonly observed: Observations },
): ClusterFinding[] {
  if (underReplicatedSlots === 0) return [];
  const { rf, gone = [] } = topology;
  const namesOf = (isMeant: (node: Node) => boolean): string[] => nodes.filter(isMeant).map(({ name }) => name);
  const isSilent = ({ number }: Node): boolean => observed.get(number)?.isSilent === true;
  const absent = namesOf((node) => !node.isJoining && (node.state === 'away' || isSilent(node)));
  const returning = namesOf((node) => node.state === 'returning' && !isSilent(node));
  const behind = laggingIn(topology, observed);
  const lagging = namesOf(({ number }) => behind.has(number));
  // The members that took the places of a dead one began empty.
  const lag =
    gone.length > 0
      ? `the copies of ${gone.join(', ')} are being rebuilt on ${lagging.join(', ')}`
      : `replicas on ${lagging.join(', ')} are not in sync`;
  const causes = [
    ...(absent.length > 0 ? [`the copies on ${absent.join(', ')} are missing`] : []),
    ...(returning.length > 0 ? [`${returning.join(', ')} must catch up`] : []),
    ...(lagging.length > 0 ? [lag] : []),
  ];
  const least = copiesMin === 0 ? 'some without a complete copy' : `with as few as ${copiesMin} of ${rf} copies`;
  const text = [`${count(underReplicatedSlots)} slots are under-replicated, ${least}`, ...causes].join('; ');
  const remedy = 'Start another node: until then a node that dies takes items with it.';
  const named = [...absent, ...returning, ...lagging];
  const finding = { level: 'warning', code: 'under-replicated', nodes: named, text } as const;
  return [nodes.length < rf ? { ...finding, remedy } : finding];
}

function ledItemsOf({ name, state, stats }: Node, nodes: readonly Node[]): number {
  // Until the failover, the nodes that are next in line stand for a silent leader.
  if (stats === undefined) {
    const backed = nodes.flatMap((other) => other.stats?.backedItems ?? []);
    return backed.reduce((sum, [leader, items]) => sum + (leader === name ? items : 0), 0);
  }
  // A member that is cut off from the registry may not know that others lead its slots.
  return state === 'away' ? 0 : (stats.ledItems ?? stats.items ?? 0);
}
