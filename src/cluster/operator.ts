/**
 * The commands that an operator can give to a cluster. Any node takes them: it changes the registry's records, and the
 * coordinator acts on the records. Commands travel as JSON over the data port (OPERATE); the HTTP server makes them
 * from paths.
 */
import { z } from 'zod';
import type { Obstacle } from './control/explanations.js';
import type { RebalanceStatus } from './control/progress.js';
import type { StopVerdict } from './control/stop-permit.js';
import type { SwapPlan } from './load/swaps.js';
import type { LossSummary } from './losses.js';
import { NodeName } from './records.js';
import { FollowWish, PREFIXES_MAX, RegionName, SharedPrefix } from './regions.js';

export const OperatorCommand = z.discriminatedUnion('kind', [
  /** `drain`: the member leaves the cluster. `keep`: it stays after all. */
  z.object({ kind: z.enum(['drain', 'keep']), member: NodeName }),
  /** Remove a member that will never return. */
  z.object({ kind: z.literal('remove'), member: NodeName }),
  z.object({ kind: z.literal('weight'), member: NodeName, weight: z.number() }),
  /**
   * Take the member's leadership away, or give it back. `demotion` changes nothing. The response is a DemotionStatus.
   */
  z.object({ kind: z.enum(['demote', 'promote', 'demotion']), member: NodeName }),
  /** Pause moves of data, resume them, or cancel the change of members. */
  z.object({ kind: z.enum(['pause', 'resume', 'cancel']) }),
  /** Speed limit of each node for data that moves. 0: no limit; null: the limit in the node's own configuration. */
  z.object({ kind: z.literal('rate'), bytesPerSecond: z.number().min(0).nullable() }),
  /** Swap leaders and replicas by the recent load. The response is the plan (load/swaps.ts). */
  z.object({ kind: z.literal('balance'), isDryRun: z.boolean() }),
  /** Whether the coordinator does that by itself. */
  z.object({ kind: z.literal('auto'), isOn: z.boolean() }),
  /** Change the replication factor. `isForced`: also if nodes must evict items for the new copies. */
  z.object({ kind: z.literal('rf'), rf: z.number(), isForced: z.boolean().default(false) }),
  /** Change nothing, and respond with the warnings for a drain, or for this weight (status/shrinking.ts). */
  z.object({ kind: z.literal('plan'), member: NodeName, weight: z.number().optional() }),
  /** List the losses of acknowledged writes (losses.ts), or end their warning and alert. */
  z.object({ kind: z.literal('losses'), isAcknowledged: z.boolean() }),
  /** Change nothing. The response to the other commands is the progress of the change of members. */
  z.object({ kind: z.literal('progress') }),
]);
export type OperatorCommand = Readonly<z.infer<typeof OperatorCommand>>;

export interface ChangeWarning {
  /** Stable, for scripts. */
  readonly code: 'memory' | 'protected' | 'large-values' | 'unknown-memory' | 'quorum' | 'all';
  readonly text: string;
}

export interface DemotionStatus {
  readonly member: string;
  readonly epoch: number;
  /** Other nodes lead its slots, or are getting them. */
  readonly isDemoted: boolean;
  /** Writes do not wait for it. */
  readonly isBypassed: boolean;
  /** An operator has asked for the demotion. */
  readonly isManual: boolean;
  /** Its peers find it slow. */
  readonly isSlow: boolean;
  /** Slots are being handed over, for the demotion or promotion of any member. */
  readonly isHandingOver: boolean;
  /** Why it is not demoted or, if it is, not bypassed. */
  readonly obstacle: Obstacle | null;
  /** Of two responses, the one with the higher counter knows of later requests. */
  readonly counter: number;
}

export type CommandResponse =
  RebalanceStatus | DemotionStatus | SwapPlan | LossSummary | { readonly warnings: readonly ChangeWarning[] };

/**
 * Asks a node what its clients do, what they did in the last hour, which slots it leads, or its load. A question
 * comes in the same way as a command, but concerns only that node.
 */
export const NodeQuestion = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('traffic') }),
  z.object({ kind: z.literal('history'), withPresent: z.boolean().optional() }),
  z.object({ kind: z.literal('slots') }),
  z.object({ kind: z.literal('load') }),
]);
export type NodeQuestion = Readonly<z.infer<typeof NodeQuestion>>;

/** For the named node itself: ask for the stop permit, give the permit back, or change nothing. */
export const StopCommand = z.object({
  kind: z.literal('stop'),
  node: z.string(),
  action: z.enum(['ask', 'cancel', 'look']),
  holdMs: z.number().min(0),
  /** No permit is given while the node could not start again with its files. */
  checksFiles: z.boolean().optional(),
});
export type StopCommand = Readonly<z.infer<typeof StopCommand>>;

export interface StopResponse {
  /** Only for `ask`. */
  readonly verdict: StopVerdict | undefined;
  readonly isStopping: boolean;
}

const DELAY_MS_MAX = 600_000;
/** The lag of a healthy link is up to a second, and nodes learn of it half a second later. */
const LAG_LIMIT_MS_MIN = 3_000;
const LAG_LIMIT_MS_MAX = 30 * 86_400_000;
/** A whole command has at most 88 KiB. */
const Text = z.string().max(8_192, 'a certificate, key or password has at most 8 KiB').optional();

/** The commands for links between regions (regions.ts). */
export const RegionCommand = z.discriminatedUnion('kind', [
  /** Follow another cluster, or change the link of this name. */
  z.object({
    kind: z.literal('region-add'),
    name: RegionName,
    url: z.string(),
    password: Text,
    tls: z.object({ ca: Text, cert: Text, key: Text, servername: Text }),
    prefixes: z.array(SharedPrefix).min(1).max(PREFIXES_MAX, `a link has at most ${PREFIXES_MAX} prefixes`),
    localPrefixes: z
      .array(SharedPrefix.shape.prefix)
      .max(PREFIXES_MAX, `a link has at most ${PREFIXES_MAX} local prefixes`)
      .optional(),
    delayMs: z.int().min(0).max(DELAY_MS_MAX, 'the delay is at most 10m'),
    lagMsMax: z
      .int()
      .refine(
        (ms) => ms === 0 || (ms >= LAG_LIMIT_MS_MIN && ms <= LAG_LIMIT_MS_MAX),
        'the limit on the lag is 3s to 30d',
      ),
  }),
  z.object({ kind: z.literal('region-remove'), name: z.string() }),
  /** From the relay of another region. */
  z.object({ kind: z.literal('follow'), wish: FollowWish }),
  /** Change nothing, and report the links. */
  z.object({ kind: z.literal('regions') }),
  /** From another node: which version of the record this node's workers use. */
  z.object({ kind: z.literal('sharing') }),
]);
export type RegionCommand = Readonly<z.infer<typeof RegionCommand>>;

export const isRegionCommand = (command: { readonly kind: string }): command is RegionCommand =>
  RegionCommand.options.some(({ shape }) => shape.kind.value === command.kind);
