/** The state of a cluster's links, as `henge region list --json`, the metrics and the dashboard show it. */
import { followersOf, type RegionsRecord, type SharedPrefix } from '../cluster/index.js';
import type { RelayReport } from '../regions/index.js';

/** A region that this cluster follows. */
export interface FollowedStatus {
  readonly name: string;
  readonly url: string;
  readonly prefixes: readonly SharedPrefix[];
  readonly delayMs: number;
  /** 0: no limit. */
  readonly lagMsMax: number;
  /** Missing if the link declares none. */
  readonly localPrefixes?: readonly string[];
  /** `starting`: the relay has not caught up with it yet. `behind`: its lag is above the failover time. */
  readonly state: 'starting' | 'following' | 'behind';
  /** All invalidations that it acknowledged this long ago have arrived. While starting: the time since the start. */
  readonly lagMs: number;
  /** Bytes of its log that are known and not replayed yet. */
  readonly backlogBytes: number;
  /** The lag is above the limit, so the shared keys are misses. */
  readonly isMissing: boolean;
  readonly replayed: number;
  /** How often the shared prefixes were cleared because invalidations may have been missed. */
  readonly gaps: number;
  readonly lastGap: { readonly atMs: number; readonly reason: string } | null;
  readonly error: string | null;
}

/** A region that follows this cluster. */
export interface FollowerStatus {
  /** Its name if this cluster follows it too, and otherwise its id. */
  readonly name: string;
  readonly id: string;
  readonly prefixes: readonly SharedPrefix[];
  /** Bytes of the log that it has not replayed. Null: unknown, or the log no longer has all that it needs. */
  readonly backlogBytes: number | null;
  /** The time since it last said how far it has come. Null: unknown. */
  readonly silentMs: number | null;
}

export interface RegionsStatus {
  /** The id under which other regions know this cluster. Null: it never had a link. */
  readonly id: string | null;
  /** The node that runs the relay. */
  readonly relay: string | null;
  readonly follows: readonly FollowedStatus[];
  readonly followers: readonly FollowerStatus[];
  readonly logBytes: number;
  readonly logBytesMax: number;
  /** Prefixes whose sets keep crossing in both directions. */
  readonly bouncing: readonly string[];
  /** The age of the relay's last report, or the time that this node has waited for the first. */
  readonly reportAgeMs: number;
  /** Why the relay cannot write the log, or that it does not report. */
  readonly error: string | null;
}

export const NO_REGIONS: RegionsStatus = {
  id: null,
  relay: null,
  follows: [],
  followers: [],
  logBytes: 0,
  logBytesMax: 0,
  bouncing: [],
  reportAgeMs: 0,
  error: null,
};

/** A report is this old at most while the relay runs and this node reads it. More counts as lag. */
const REPORT_AGE_MS = 750;

/** What a node knows. Times are of `performance`. */
export interface Knowledge {
  readonly record: RegionsRecord;
  readonly relay: string | undefined;
  readonly latest: { readonly report: RelayReport; readonly atMs: number } | undefined;
  /** Since when this node expects reports. */
  readonly awaitedAtMs: number;
  /** How long a failover takes in this cluster. A lag or a silence counts only if it is longer. */
  readonly failoverMs: number;
  /** By the link's id: since when this node knows it, and up to when all has been replayed. */
  readonly links: ReadonlyMap<string, { readonly knownAtMs: number; readonly freshAtMs: number | undefined }>;
}

export function statusOf(
  { record, relay, latest, awaitedAtMs, failoverMs, links }: Knowledge,
  nowMs: number,
): RegionsStatus {
  const report = latest?.report;
  const ageMs = latest === undefined ? 0 : nowMs - latest.atMs;
  const overdueMs = Math.max(0, ageMs - REPORT_AGE_MS);
  const follows = record.links.map(({ id, name, url, prefixes, localPrefixes, delayMs, lagMsMax }): FollowedStatus => {
    const { knownAtMs = nowMs, freshAtMs } = links.get(id) ?? {};
    const reported = report?.links.find((one) => one.id === id);
    const { backlogBytes = 0, replayed = 0, gaps = 0, lastGap = null, error = null } = reported ?? {};
    const lagMs = Math.max(
      0,
      Math.round(freshAtMs === undefined ? nowMs - knownAtMs : nowMs - freshAtMs - (ageMs - overdueMs)),
    );
    const isBehind = lagMs > (reported?.failoverMs ?? failoverMs);
    const state = isBehind ? 'behind' : freshAtMs === undefined ? 'starting' : 'following';
    const isMissing = lagMsMax > 0 && (freshAtMs === undefined || nowMs - freshAtMs >= lagMsMax);
    return {
      name,
      url,
      prefixes,
      delayMs,
      lagMsMax,
      ...(localPrefixes && { localPrefixes }),
      state,
      lagMs,
      backlogBytes,
      isMissing,
      replayed,
      gaps,
      lastGap,
      error,
    };
  });
  const followers = followersOf(record).map(({ id, prefixes }): FollowerStatus => {
    const { backlogBytes = null, silentMs = null } = report?.followers.find((one) => one.id === id) ?? {};
    const name = record.links.find(({ origin }) => origin === id)?.name ?? id;
    return { name, id, prefixes, backlogBytes, silentMs: silentMs === null ? null : Math.round(silentMs + overdueMs) };
  });
  const { logBytes, logBytesMax, bouncing, error } = report ?? NO_REGIONS;
  const reportAgeMs = Math.round(latest === undefined ? nowMs - awaitedAtMs : ageMs);
  // The last report may be of links that were removed long ago.
  const isSilent = Math.min(reportAgeMs, nowMs - awaitedAtMs) > REPORT_AGE_MS + failoverMs;
  const silence = isSilent ? `the relay has not reported for ${Math.round(reportAgeMs / 1_000)} s` : error;
  return {
    id: record.id,
    relay: relay ?? null,
    follows,
    followers,
    logBytes,
    logBytesMax,
    bouncing,
    reportAgeMs,
    error: silence,
  };
}
