/** The links of a cluster as lines for a terminal. */

import type { SharedPrefix } from '../../cluster/index.js';
import { printableLine } from '../../formats/printable.js';
import type { FollowedStatus, RegionsStatus } from '../../status/regions.js';
import { bytes, count, duration, numbers, table } from '../terminal.js';

export const prefixesText = (prefixes: readonly SharedPrefix[]): string =>
  prefixes
    .map(({ prefix, hasLocalSets }) => `${printableLine(prefix)}*${hasLocalSets ? ' (local sets)' : ''}`)
    .join(', ');

export function regionLines(status: RegionsStatus): string[] {
  const { follows, followers, relay, logBytes, logBytesMax } = status;
  if (follows.length + followers.length === 0) return ['This cluster follows no region, and none follows it.'];
  const log = followers.length > 0 ? ` Its log has ${bytes(logBytes)} of ${bytes(logBytesMax)}.` : '';
  const notes = [
    ...follows.flatMap(detailsOf),
    ...followers
      .filter(({ backlogBytes, silentMs }) => backlogBytes === null && silentMs !== null)
      .map(({ name }) => `The log no longer has all that ${name} needs, so ${name} will clear its shared keys.`),
    `Node ${relay} runs the relay.${log}`,
    ...(status.error === null ? [] : [`The relay has a problem: ${status.error}`]),
    ...status.bouncing.map((prefix) => `Sets of ${prefix}* keep crossing in both directions; see --local-sets.`),
  ];
  return [...regionTables(status), ...notes.map(printableLine)];
}

/** The followed regions and the followers. An empty line ends each table. */
export function regionTables({ follows, followers }: RegionsStatus): string[] {
  const followed = table(
    [{ title: 'FOLLOWS' }, { title: 'STATE' }, ...numbers('LAG', 'BACKLOG', 'REPLAYED', 'GAPS'), { title: 'PREFIXES' }],
    follows.map((one) => [
      one.name,
      one.state,
      duration(one.lagMs),
      bytes(one.backlogBytes),
      count(one.replayed),
      count(one.gaps),
      prefixesText(one.prefixes),
    ]),
  );
  const following = table(
    [{ title: 'FOLLOWER' }, ...numbers('LAST HEARD', 'BACKLOG'), { title: 'PREFIXES' }],
    followers.map(({ name, silentMs, backlogBytes, prefixes }) => [
      name,
      silentMs === null ? '-' : `${duration(silentMs)} ago`,
      backlogBytes === null ? '-' : bytes(backlogBytes),
      prefixesText(prefixes),
    ]),
  );
  return [...(follows.length > 0 ? [...followed, ''] : []), ...(followers.length > 0 ? [...following, ''] : [])];
}

function detailsOf(link: FollowedStatus): string[] {
  const { name, url, localPrefixes = [], delayMs, lagMsMax, isMissing, lastGap, error } = link;
  const delay = delayMs > 0 ? `, replayed again after ${duration(delayMs)}` : '';
  const limit = lagMsMax > 0 ? `, with a lag of at most ${duration(lagMsMax)}` : '';
  return [
    `${name} is at ${url}${delay}${limit}.`,
    ...localPrefixes.map((prefix) => `${prefix}* stays in this region.`),
    ...(error === null ? [] : [`${name} cannot be followed now: ${error}`]),
    ...(isMissing ? [`The keys shared with ${name} are misses until it has caught up.`] : []),
    ...(lastGap === null
      ? []
      : [`The last gap of ${name}, at ${new Date(lastGap.atMs).toISOString()}: ${lastGap.reason}.`]),
  ].map(printableLine);
}
