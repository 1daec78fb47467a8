/**
 * Judges the links between regions, for `henge status`, `doctor`, the dashboard and the log. All findings are
 * warnings: a cluster serves its own apps whatever happens to a link.
 */
import { bytes, duration } from '../formats/wording.js';
import type { FollowedStatus, FollowerStatus, RegionsStatus } from './regions.js';

/** A gap is shown for this long. The alert HengeRegionGap uses the same time. */
const GAP_RECENT_MS = 15 * 60_000;
/** A follower reports twice a second, and its failover takes some seconds. */
const SILENT_MS = 60_000;
const LOG_NEARLY_FULL = 0.8;

export interface RegionWarning {
  /** Stable, for scripts. */
  readonly code:
    | 'region-behind'
    | 'region-unfollowed'
    | 'region-misses'
    | 'region-gap'
    | 'follower-silent'
    | 'region-log-full'
    | 'sets-bounce'
    | 'relay-failing';
  /** The region, the follower's id or the prefix. Empty if the warning is about the whole cluster. */
  readonly subject: string;
  readonly text: string;
  readonly remedy: string;
  /** The log message at the end of the warning. A gap has none, since it is an event and not a state. */
  readonly recovery?: string;
}

/** Undefined for a cluster without links, whose views say nothing of regions. */
export const ifLinked = (status: RegionsStatus): RegionsStatus | undefined =>
  status.follows.length + status.followers.length > 0 ? status : undefined;

export function regionWarnings(status: RegionsStatus | undefined, wallMs: number): RegionWarning[] {
  if (status === undefined) return [];
  return [
    ...relayWarnings(status),
    ...status.follows.flatMap((followed) => [...followedWarnings(followed), ...gapWarnings(followed, wallMs)]),
    ...status.followers.flatMap((follower) => [...followerWarnings(follower)]),
    ...status.bouncing.map(bounceWarning),
  ];
}

function* relayWarnings({ relay, error, logBytes, logBytesMax }: RegionsStatus): Generator<RegionWarning> {
  if (error !== null) {
    yield {
      code: 'relay-failing',
      subject: '',
      text: `invalidations may not cross to or from other regions: ${error}`,
      remedy: `See the log of ${relay === null ? 'the nodes' : `${relay}, which runs the relay`}.`,
      recovery: 'the relay is no longer failing',
    };
  }
  if (logBytesMax > 0 && logBytes >= LOG_NEARLY_FULL * logBytesMax) {
    yield {
      code: 'region-log-full',
      subject: '',
      text: `the log for other regions is nearly full: ${bytes(logBytes)} of ${bytes(logBytesMax)}`,
      remedy: 'A follower that needs more will clear its shared keys. Mend its link, or raise --region-log.',
      recovery: 'the log for other regions is no longer nearly full',
    };
  }
}

function* followedWarnings(followed: FollowedStatus): Generator<RegionWarning> {
  const { name: subject, state, lagMs, lagMsMax, isMissing, error } = followed;
  if (state === 'behind') {
    yield {
      code: 'region-behind',
      subject,
      text: `the link to region ${subject} is ${duration(lagMs)} behind`,
      remedy: `Its invalidations arrive late. Check the network, and henge status in ${subject}.`,
      recovery: `the link to region ${subject} is no longer behind`,
    };
  }
  if (error !== null) {
    yield {
      code: 'region-unfollowed',
      subject,
      text: `region ${subject} cannot be followed: ${error.replace(/\.$/, '')}`,
      remedy: 'If its address, password or certificate has changed, run henge region add again.',
      recovery: `the link to region ${subject} no longer fails`,
    };
  }
  if (isMissing) {
    yield {
      code: 'region-misses',
      subject,
      text: `the keys shared with region ${subject} are misses until the lag is below ${duration(lagMsMax)}`,
      remedy: 'Your database gets their reads meanwhile. Mend the link, or raise --max-lag.',
      recovery: `the keys shared with region ${subject} are served again`,
    };
  }
}

function* gapWarnings({ name: subject, lastGap }: FollowedStatus, wallMs: number): Generator<RegionWarning> {
  if (lastGap === null || wallMs - lastGap.atMs >= GAP_RECENT_MS) return;
  const ago = duration(Math.max(0, wallMs - lastGap.atMs));
  yield {
    code: 'region-gap',
    subject,
    text: `the keys shared with region ${subject} were cleared ${ago} ago after a gap: ${lastGap.reason}`,
    remedy: 'Apps load them again, so expect more misses for a while.',
  };
}

/** The command needs the id: with the name it would remove this cluster's own link to that region. */
function* followerWarnings({ name, id, silentMs }: FollowerStatus): Generator<RegionWarning> {
  if (silentMs === null || silentMs < SILENT_MS) return;
  yield {
    code: 'follower-silent',
    subject: id,
    text: `the follower ${name} has been silent for ${duration(silentMs)}`,
    remedy: `If it is gone for good, stop logging for it: henge region remove ${id}`,
    recovery: `the follower ${name} is back, or was removed`,
  };
}

const bounceWarning = (prefix: string): RegionWarning => ({
  code: 'sets-bounce',
  subject: prefix,
  text: `sets of ${prefix}* keep crossing in both directions, and delete each other's values`,
  remedy: `If apps fill these keys by set, run henge region add with --local-sets '${prefix}' on both sides.`,
  recovery: `sets of ${prefix}* no longer cross in both directions`,
});
