/**
 * Finds the groups of keys that others push out of the memory, and the quota that would help.
 *
 * Misses of evicted keys alone prove nothing: the cache may be too small for everybody, or for that group. A victim
 * also holds far less than its rivals, would fit into a fair part of their memory, and is treated worse than they are.
 * It misses much more often, or its items are read much more often while many of theirs are never read.
 *
 * The nodes do not know how many keys a group would like to keep. So the proposed minimum is generous, which costs
 * nothing: the part that a group does not fill stays free for all.
 */
import { wholePercent as percent, quotaLimitText, quoted } from '../formats/wording.js';
import { sumOf } from './figures.js';
import {
  nameOf,
  type UsageFigures,
  type UsageGroup,
  type UsageNote,
  type UsageQuota,
  type UsageReport,
} from './report.js';

/** A group suffers if so many of its reads, and this share of them, miss an evicted key. */
const EVICTED_READS_MIN = 30;
const EVICTED_SHARE_MIN = 0.1;
/** A rival holds this many times the victim's memory, and all rivals hold this share of the whole. */
const RIVAL_FACTOR = 1.5;
const RIVALS_SHARE_MIN = 0.3;
/** The victim misses this many times as often as a rival, or has this many times its hits for each item. */
const MISS_FACTOR = 2;
const HIT_FACTOR = 3;
/** A rival with this share of unread bytes is a flood. */
const FLOOD_UNREAD_MIN = 0.2;
/** Room above the estimated need, which comes from samples. */
const MARGIN = 1.25;
/** A group with few reads has not yet missed all the keys that it has lost. */
const UNSEEN_FACTOR = 2;
/** Proposals leave this much beside all minimums, and are multiples of the step. */
const UNPROMISED_SHARE = 0.1;
const STEP = 0.05;
/** A quota that uses this much of a limit is at that limit. */
const AT_LIMIT = 0.85;
/** The need is inflated by older misses, so a minimum of this part of it is taken to be enough. */
const ENOUGH_OF_NEED = 0.5;
const NOTES_MAX = 3;
const QUOTA_PREFIX_BYTES_MAX = 200;

type Figures = Pick<UsageReport, 'groups' | 'quotas'>;

interface Cache extends Figures {
  readonly wholeBytes: number;
}

export const isSuffering = ({ misses, reads }: UsageFigures): boolean =>
  misses.evicted >= Math.max(EVICTED_READS_MIN, EVICTED_SHARE_MIN * reads);

/** `wholeBytes`: the memory that holds items when the nodes are full. */
export function crowdingOf({ groups, quotas }: Figures, wholeBytes: number): UsageNote[] {
  const cache = { groups, quotas, wholeBytes };
  return groups
    .filter(isSuffering)
    .sort((a, b) => b.misses.evicted - a.misses.evicted)
    .flatMap((group) => atMaximum(group, cache) ?? pushedOut(group, cache) ?? [])
    .slice(0, NOTES_MAX);
}

/** The misses of evicted keys that a maximum may have caused. A quota without a group counts for those around it. */
export function cappedMissesOf(figures: Figures): number {
  const full = figures.quotas.filter(isAtMaximum);
  const owners = figures.groups.map((group) => quotaOf(group, figures));
  const isCapped = (group: UsageGroup, at: number): boolean =>
    full.some((quota) => (owners.includes(quota) ? quota === owners[at] : quota.prefix.startsWith(literalOf(group))));
  return sumOf(figures.groups.filter(isCapped).map(({ misses }) => misses.evicted));
}

const isAtMaximum = (quota: UsageQuota): boolean =>
  quota.evictedItems > 0 && quota.share >= AT_LIMIT * limitsOf(quota).max;

function atMaximum(group: UsageGroup, cache: Cache): UsageNote | undefined {
  const quota = quotaOf(group, cache);
  if (quota === undefined || !isAtMaximum(quota)) return undefined;
  const maximum = quotaLimitText(quota.maxBytes, quota.maxShare);
  const text = `${nameOf(group)} misses an evicted key in ${percent(lossOf(group))} of its reads`;
  return {
    code: 'at-maximum',
    text: `${text}, because the quota ${quota.prefix} has reached its maximum of ${maximum}`,
  };
}

function pushedOut(victim: UsageGroup, cache: Cache): UsageNote | undefined {
  const shareOf = (group: UsageGroup): number => group.memoryBytes / cache.wholeBytes;
  const rivals = cache.groups
    .filter((group) => group !== victim && isRival(group, victim))
    .sort((a, b) => b.memoryBytes - a.memoryBytes);
  const [cause] = rivals;
  const [held, taken] = [shareOf(victim), sumOf(rivals.map(shareOf))];
  if (cause === undefined || taken < RIVALS_SHARE_MIN) return undefined;

  // The need is at least what the hit ratio implies, and at most one more item for each miss.
  const needMin = (held * (victim.hits + victim.misses.evicted)) / Math.max(1, victim.hits);
  const needMax = victim.items === 0 ? 1 : held * (1 + victim.misses.evicted / victim.items);
  const fair = (held + taken) / 2;
  if (needMin > MARGIN * fair || isSettled({ victim, cause, need: Math.min(needMin, fair) }, cache)) return undefined;

  const wanted = Math.max(MARGIN * needMin, Math.min(UNSEEN_FACTOR * needMax, fair));
  const facts = `it holds ${percent(shareOf(cause))} of the memory, and ${percent(lossOf(victim))} of the reads of`;
  const text = `${nameOf(cause)} pushes out ${nameOf(victim)} (${facts} ${nameOf(victim)} miss an evicted key)`;
  return { code: 'pushed-out', text: text + remedyOf({ victim, cause, need: wanted }, cache) };
}

function isRival(group: UsageGroup, victim: UsageGroup): boolean {
  if (group.memoryBytes <= RIVAL_FACTOR * victim.memoryBytes) return false;
  const hitsPerItem = ({ hits, items }: UsageGroup): number => hits / Math.max(1, items);
  const isFlood = (group.neverRead ?? 0) >= FLOOD_UNREAD_MIN && hitsPerItem(victim) >= HIT_FACTOR * hitsPerItem(group);
  return isFlood || lossOf(victim) >= MISS_FACTOR * lossOf(group);
}

interface Conflict {
  readonly victim: UsageGroup;
  readonly cause: UsageGroup;
  /** The victim's, as a share of all memory. */
  readonly need: number;
}

/** Whether quotas already keep the two apart. The reads still show the minutes before they were set. */
function isSettled({ victim, cause, need }: Conflict, cache: Cache): boolean {
  const [own, other] = [quotaOf(victim, cache), quotaOf(cause, cache)];
  if (own === other) return false;
  const min = own === undefined ? 0 : limitsOf(own).min;
  const isProtected = own !== undefined && min > 0 && (own.share < AT_LIMIT * min || min > ENOUGH_OF_NEED * need);
  return isProtected || (other !== undefined && limitsOf(other).max <= 1 - need);
}

function remedyOf({ victim, cause, need }: Conflict, cache: Cache): string {
  const [own, other] = [literalOf(victim), literalOf(cause)];
  const under = (prefix: string): number =>
    sumOf(cache.groups.filter((group) => literalOf(group).startsWith(prefix)).map((group) => group.memoryBytes));
  const lacking = need - victim.memoryBytes / cache.wholeBytes;
  const promised = sumOf(cache.quotas.filter(({ prefix }) => prefix !== own).map((quota) => limitsOf(quota).min));
  const limits = (prefix: string) => cache.quotas.filter((quota) => quota.prefix === prefix).map(limitsOf)[0];

  const min = STEP * Math.ceil(stepsOf(under(own) / cache.wholeBytes + lacking));
  const isMinPossible = min + promised <= 1 - UNPROMISED_SHARE && min <= (limits(own)?.max ?? 1);
  if (!other.startsWith(own) && isMinPossible) return `. Protect it: ${commandOf(own, '--min', min)}`;
  const max = STEP * Math.max(1, Math.floor(stepsOf(under(other) / cache.wholeBytes - lacking)));
  const isMaxPossible = max >= (limits(other)?.min ?? 0);
  if (!own.startsWith(other) && isMaxPossible) return `. Limit it: ${commandOf(other, '--max', max)}`;
  const hasId = other !== '' && cause.prefix.startsWith(`${other}*`);
  if (hasId) return `. Look for the id: henge usage --prefix ${quoted(other)}`;
  if (!own.startsWith(other)) return `. The minimum of ${other} is in the way: lower it with henge quota set`;
  if (other.startsWith(own)) return '. No prefix tells their keys apart, so a quota cannot help';
  if (min > (limits(own)?.max ?? 1)) return `. The maximum of ${own} is in the way: raise it with henge quota set`;
  const holders = cache.quotas.filter((quota) => quota.prefix !== own && limitsOf(quota).min > 0);
  const [largest] = holders.sort((a, b) => limitsOf(b).min - limitsOf(a).min);
  return largest ? `. The minimum of ${largest.prefix} is in the way: lower it with henge quota set` : '';
}

/** A share just beside a step is taken for that step. */
const stepsOf = (share: number): number => Number((share / STEP).toFixed(1));

function commandOf(prefix: string, flag: string, share: number): string {
  const limit = `${flag} ${Math.round(100 * share)}%`;
  return `henge quota set ${prefix.startsWith('-') ? `${limit} -- ${quoted(prefix)}` : `${quoted(prefix)} ${limit}`}`;
}

/** The beginning of a group's prefix that its keys have as it is printed. A quota covers all Redis databases. */
function literalOf({ prefix }: UsageGroup): string {
  const [literal = ''] = prefix.replace(/^\(db\d+\):/, '').split(/\*|\\x[\da-f]{2}/);
  return Buffer.byteLength(literal) > QUOTA_PREFIX_BYTES_MAX ? '' : literal;
}

const quotaOf = (group: UsageGroup, { quotas }: Figures): UsageQuota | undefined =>
  quotas.findLast(({ prefix }) => literalOf(group).startsWith(prefix));

/** As shares of all memory. A size is converted by the quota's own items. */
function limitsOf({ minBytes, maxBytes, minShare, maxShare, bytes, share }: UsageQuota): { min: number; max: number } {
  const ofBytes = (size: number | null) => (size === null || bytes === 0 ? undefined : (share * size) / bytes);
  return { min: minShare ?? ofBytes(minBytes) ?? 0, max: maxShare ?? ofBytes(maxBytes) ?? Infinity };
}

/** The share of its reads that miss an evicted key. */
const lossOf = ({ misses, reads }: UsageGroup): number => misses.evicted / Math.max(1, reads);
