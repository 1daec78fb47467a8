/**
 * Whether this node serves, and if not, why. This is the one place that decides it: `/readyz`, `henge status`, the
 * dashboard, the metrics and the log show what is found here.
 *
 * To add a finding: give NodeFacts the fact it depends on, and REASONS or WARNINGS a line. A *reason* means that the
 * node does not serve; a *warning* means that it does, but that somebody should look.
 *
 * Demotion and lag are never reasons. A demoted node would hold up a rolling update, and all nodes can lag at once.
 */
import { CLOCK_OFF_MS, type LossSummary, type TopologyMember } from '../cluster/index.js';
import { duration } from '../formats/wording.js';
import { standingOf } from '../ring/index.js';
import { FAILING_CALLS, type FailingKind } from './failing-calls.js';
import type { LostNode } from './lost-nodes.js';
import type { Overload } from './overload.js';
import { downIn, downText, type RegistryHealth } from './registry.js';
import type { CertificateState, PeerFigures } from './reports.js';

/** What the findings are made from, at one moment. */
export interface NodeFacts {
  readonly isDraining: boolean;
  /** At least one worker runs. */
  readonly isAnswering: boolean;
  /** The store refuses writes, since the lease may have ended elsewhere (`--on-partition fence`). */
  readonly isFenced: boolean;
  /** The registry shows this node as alive. */
  readonly hasLease: boolean;
  /** This node as the topology lists it; undefined while it is not a member. */
  readonly self: TopologyMember | undefined;
  /** The node has stepped aside or cannot join, because it is cut off from members. */
  readonly isCutOff?: boolean;
  /** The other ends of the broken links for which it has stepped aside. */
  readonly asideFor?: readonly string[];
  /** Names of the members. */
  readonly members?: readonly string[];
  /** Some member of the cluster has a lease. */
  readonly hasLivingMembers: boolean;
  /** Why the cluster has no room for this node, which is not a member. */
  readonly whyNoRoom?: string | undefined;
  readonly isCoordinator: boolean;
  readonly slotsLed: number;
  /** This machine's clock is too far off for the node to lead slots. */
  readonly isClockOff: boolean;
  /** By how much other machines' clocks are ahead of this one's. */
  readonly peerClocksAheadMs: readonly number[];
  /** By how much the store's clock is ahead of this machine's. */
  readonly storeAheadMs?: number;
  /** Why members cannot be reached from here. */
  readonly brokenLinks: readonly string[];
  /** Other members overrule this node's `--scripts`. */
  readonly whyScriptsDiffer?: string | undefined;
  /** Members of 0.7.0, if this node has a Redis port. */
  readonly membersWithoutSets?: readonly string[];
  /** Members without a cluster port of their own, if this node has one. */
  readonly membersWithoutClusterPort?: readonly string[];
  /** Why the registry refuses writes, although it responds. */
  readonly whyRegistryUnwritable?: string | undefined;
  readonly registry?: RegistryHealth;
  readonly lostNodes?: readonly LostNode[];
  /** The kinds of calls that the node keeps refusing. */
  readonly failing?: readonly FailingKind[];
  /** Undefined without TLS. */
  readonly certificate?: CertificateState | undefined;
  /** A sentence for each certificate that expires soon (expiries.ts). */
  readonly expiring?: readonly string[];
  readonly losses?: LossSummary | undefined;
  readonly files?: FileFacts;
  readonly quotas?: QuotaFacts;
  readonly overload?: Overload | undefined;
  readonly peers?: PeerFigures;
}

export interface FileFacts {
  /** Why a start would fail with the present `--users`. */
  whyUsersRefused?: string | undefined;
  /** The same for `--secret-file`. */
  whySecretRefused?: string | undefined;
  /** A fingerprint of the users in force. */
  usersFingerprint?: string;
}

export interface QuotaFacts {
  /** Why this node's `--quota-file` is not in force. */
  readonly whyFileUnused: string | undefined;
  /** How a prefix in that file is understood, if it looks like a mistake. */
  readonly fileDoubt?: string | undefined;
  readonly isRecordDamaged: boolean;
}

type ReasonCode = keyof typeof REASONS | 'starting' | 'orphaned';
type WarningCode = keyof typeof WARNINGS;

export interface Finding {
  /** Stable: for scripts, alerts and the log. */
  readonly code: ReasonCode | WarningCode | FailingKind;
  /** For an operator: what is wrong, and what follows from it. */
  readonly text: string;
}

export interface HealthReport {
  /** Why the node does not serve; empty when it does. */
  readonly reasons: readonly Finding[];
  readonly warnings: readonly Finding[];
  /** The node coordinates the cluster. */
  readonly isCoordinator: boolean;
  /** The losses of the whole cluster. Absent if it never lost a write. */
  readonly losses?: LossSummary;
  /** Absent while nothing is full. */
  readonly overload?: Overload;
  /** Absent without users. */
  readonly usersFingerprint?: string;
  /** Absent while the node starts. */
  readonly peers?: PeerFigures;
  /** Absent while the node starts. */
  readonly registry?: RegistryHealth;
  /** The members that the cluster has given up lately. */
  readonly lostNodes?: readonly LostNode[];
}

export const HEALTHY: HealthReport = { reasons: [], warnings: [], isCoordinator: false };
export const notServing = (code: ReasonCode, text: string): HealthReport => ({ ...HEALTHY, reasons: [{ code, text }] });

/** What a worker reports when its primary process is gone. */
export const ORPHANED = notServing(
  'orphaned',
  'the primary process is gone: its workers serve on for at most ten minutes; start the node again',
);

/** By its code: what a finding says, and whether it holds. */
type Rules = Readonly<
  Record<string, readonly [text: string | ((facts: NodeFacts) => string), holds: (facts: NodeFacts) => boolean]>
>;

/** The member is in this state, and other nodes lead all its slots. */
const isPassedOver = ({ self, slotsLed }: NodeFacts, state: TopologyMember['state']): boolean =>
  self !== undefined && standingOf(self) === state && slotsLed === 0;

/** In the order in which an operator should read them. Texts follow `not serving: ` in the log. */
const REASONS = {
  draining: ['draining: the node is about to stop', ({ isDraining }) => isDraining],
  'no-worker': ['no worker answers: requests to this node hang or are refused', ({ isAnswering }) => !isAnswering],
  'cut-off': [
    ({ asideFor = [] }) =>
      asideFor.length === 0
        ? 'cut off from other nodes, which lead its slots until connections to and from its data port work again'
        : `cut off from ${asideFor.join(', ')}: the link is broken, or slower than a second; ` +
          'this node has stepped aside, and returns by itself when the link works',
    ({ isCutOff }) => isCutOff === true,
  ],
  'no-majority': [
    ({ peers }) =>
      'all calls are refused: a node needs more than half of the members, ' +
      `and this one gets no response from ${peers?.awaited?.join(', ')} (see: henge status)`,
    ({ peers }) => peers?.awaited !== undefined,
  ],
  fenced: [
    'writes are refused: the node has lost its lease, and the cluster runs with --on-partition fence',
    ({ isFenced, isCutOff }) => isFenced && !isCutOff,
  ],
  'certificate-invalid': [
    ({ certificate }) => `${certificate?.whyInvalid}: clients and other nodes refuse new connections`,
    ({ certificate }) => certificate?.whyInvalid !== undefined,
  ],
  'cluster-full': [
    ({ whyNoRoom }) => `the cluster has no room for this node: ${whyNoRoom}`,
    ({ whyNoRoom }) => whyNoRoom !== undefined,
  ],
  'not-a-member': [
    'not a member yet: the node waits for the coordinator to admit it',
    ({ self, hasLivingMembers, whyNoRoom }) => self === undefined && hasLivingMembers && whyNoRoom === undefined,
  ],
  'no-member-lives': [
    ({ members = [] }) =>
      'no member of the cluster lives to admit this node: start one again, or give up their items with ' +
      `henge remove ${members.join(' ')}; new nodes take over by themselves after --rejoin-window at the latest`,
    ({ self, hasLivingMembers }) => self === undefined && !hasLivingMembers,
  ],
  joining: [
    'joining: the node leads no slots until their data has arrived (see: henge rebalance status)',
    ({ self, slotsLed }) => self?.isJoining === true && slotsLed === 0,
  ],
  away: [
    'away: the coordinator has given all slots of this node to others, and has not taken it back yet',
    (facts) => isPassedOver(facts, 'away'),
  ],
  returning: [
    'returning: the node leads no slots until it has caught up with the writes that it missed',
    (facts) => isPassedOver(facts, 'returning') && !facts.isClockOff,
  ],
  'clock-off': [
    "the clock of this machine is far from the other nodes' clocks: they lead until it is right",
    (facts) => isPassedOver(facts, 'returning') && facts.isClockOff,
  ],
} satisfies Rules;

export const UNWRITABLE = 'the registry refuses writes, so failover and restarts cannot work';

const WARNINGS = {
  'no-lease': [
    'no lease: the registry does not answer or has dropped this node; other nodes may take over its slots',
    ({ hasLease, isFenced, isCutOff }) => !hasLease && !isFenced && !isCutOff,
  ],
  'registry-unwritable': [
    ({ whyRegistryUnwritable: why }) => `${UNWRITABLE}: ${why}`,
    ({ whyRegistryUnwritable }) => whyRegistryUnwritable !== undefined,
  ],
  'registry-member-down': [
    ({ registry }) => downIn(registry).map(downText).join('; '),
    ({ registry }) => downIn(registry).length > 0,
  ],
  'certificate-not-renewed': [
    ({ certificate }) => `the TLS files cannot be used; replace them before a restart: ${certificate?.whyNotRenewed}`,
    ({ certificate }) => certificate?.whyNotRenewed !== undefined,
  ],
  'certificate-unfit': [
    ({ certificate }) => `new connections between nodes fail, so restart none: ${certificate?.whyUnfit}`,
    ({ certificate }) => certificate?.whyUnfit !== undefined,
  ],
  'users-file': [
    ({ files }) => `the old users stay, and a restart would fail: ${files?.whyUsersRefused}`,
    ({ files }) => files?.whyUsersRefused !== undefined,
  ],
  'secret-file': [
    ({ files }) => `a restart would fail: ${files?.whySecretRefused}`,
    ({ files }) => files?.whySecretRefused !== undefined,
  ],
  'certificate-expiring': [({ expiring = [] }) => expiring.join('; '), ({ expiring = [] }) => expiring.length > 0],
  'scripts-differ': [
    ({ whyScriptsDiffer }) => `${whyScriptsDiffer}`,
    ({ whyScriptsDiffer }) => whyScriptsDiffer !== undefined,
  ],
  'sets-off': [
    ({ membersWithoutSets: names = [] }) =>
      `Redis sets and large collections are off until you upgrade or remove ${names.join(', ')}`,
    ({ membersWithoutSets: names = [] }) => names.length > 0,
  ],
  'cluster-port-missing': [
    ({ membersWithoutClusterPort: names = [] }) =>
      `Redis Cluster clients need a second hop for the slots of ${names.join(', ')}: ` +
      'give each node --redis-cluster, with an address of its own',
    ({ membersWithoutClusterPort: names = [] }) => names.length > 0,
  ],
  'quota-file': [
    ({ quotas }) => `the declared quotas are not applied: ${quotas?.whyFileUnused}`,
    ({ quotas }) => quotas?.whyFileUnused !== undefined,
  ],
  'quota-prefix': [
    ({ quotas }) => `in --quota-file, ${quotas?.fileDoubt}`,
    ({ quotas }) => quotas?.fileDoubt !== undefined,
  ],
  'quotas-damaged': [
    "the registry's record of quotas is damaged, so nodes that start have none; henge quota set writes it anew",
    ({ quotas }) => quotas?.isRecordDamaged === true,
  ],
  'clocks-differ': [
    'the clocks of this machine and of another node are far apart: set them right (see: henge status)',
    ({ peerClocksAheadMs }) => peerClocksAheadMs.some((aheadMs) => Math.abs(aheadMs) > CLOCK_OFF_MS),
  ],
  'clock-jumped': [
    ({ storeAheadMs = 0 }) => jumpText(storeAheadMs),
    ({ storeAheadMs = 0 }) => Math.abs(storeAheadMs) > CLOCK_OFF_MS,
  ],
  'broken-link': [({ brokenLinks }) => brokenLinks.join('; '), ({ brokenLinks }) => brokenLinks.length > 0],
} satisfies Rules;

/** The store's clock makes up one millisecond in so many (native/store/machine_time.h). */
const SLEW_DIVISOR = 10;

function jumpText(storeAheadMs: number): string {
  const skewMs = Math.abs(storeAheadMs);
  const [way, skew, end] = storeAheadMs > 0 ? ['back', 'ahead', 'late'] : ['forward', 'behind', 'early'];
  const cause = `the clock of this machine was set ${way}, and the node's own is still ${duration(skewMs)} ${skew}`;
  return `${cause}: TTLs end about 10 % ${end} for another ${duration(skewMs * SLEW_DIVISOR)}`;
}

export function examine(facts: NodeFacts): HealthReport {
  const found = (rules: Rules): readonly Finding[] =>
    Object.entries(rules)
      .filter(([, [, holds]]) => holds(facts))
      .map(([code, [text]]) => ({
        code: code as Finding['code'],
        text: typeof text === 'string' ? text : text(facts),
      }));
  const failing = (facts.failing ?? []).map((code) => ({ code, text: FAILING_CALLS[code].text }));
  const { isCoordinator, losses, overload, peers, registry, lostNodes, files: { usersFingerprint } = {} } = facts;
  return {
    reasons: found(REASONS),
    warnings: [...failing, ...found(WARNINGS)],
    isCoordinator,
    ...(losses && { losses }),
    ...(usersFingerprint && { usersFingerprint }),
    ...(overload && { overload }),
    ...(peers && { peers }),
    ...(registry && { registry }),
    ...(lostNodes && { lostNodes }),
  };
}
