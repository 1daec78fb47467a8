/** The few sentences that end a report of the usage: wasted memory, the source of misses, and what memory would do. */
import { count, wholePercent as percent } from '../formats/wording.js';
import { READ_MISS_CAUSES, type ReadMissCause } from '../protocol/index.js';
import { cappedMissesOf, crowdingOf } from './crowding.js';
import { nameOf, type UsageFigures, type UsageNote, type UsageReport } from './report.js';
import type { Skew } from './skew.js';

/** With fewer reads a ratio is off by several points, and few items have had the chance to be read. */
const READS_MIN = 1_000;
/** A group is named if this share of all bytes is its unread ones, and they are most of the group. */
const WASTE_SHARE_MIN = 0.15;
const MOSTLY_UNREAD = 0.75;
const WASTERS_MAX = 2;
/** A smaller change of the hit ratio is within the curve's error. */
const GAIN_MIN = 0.02;
/** Fewer misses are not worth a sentence. */
const MISS_RATIO_MIN = 0.01;

const CAUSE_WORDS: Readonly<Record<ReadMissCause, string>> = {
  absent: 'for keys that are not known to have been stored',
  expired: 'expiries',
  evicted: 'evictions',
  deleted: 'for deleted keys',
  invalidated: 'invalidations',
  unusable: 'for values that the app cannot decode or that fail its validation',
};

type Figures = Pick<UsageReport, 'total' | 'groups' | 'curve' | 'curveNotes' | 'quotas'> & {
  /** The report is of some keys only. */
  readonly isPartial: boolean;
  readonly skew?: Skew | undefined;
};

/** `wholeBytes`: the memory that holds items when the nodes are full. */
export function findingsOf(figures: Figures, wholeBytes: number): UsageNote[] {
  const { reads } = figures.total;
  const crowding = [...(figures.skew ? [figures.skew.finding] : []), ...crowdingOf(figures, wholeBytes)];
  // A group may suffer although the total looks well.
  const ofMemory = memory(figures).filter(({ code }) => crowding.length === 0 || code !== 'enough-memory');
  if (reads >= READS_MIN) return [...crowding, ...waste(figures), ...sourceOfMisses(figures), ...ofMemory];
  const what = figures.curve.length === 0 ? 'a prediction' : 'findings on these keys';
  const text = `too little traffic for ${what}: ${count(reads)} of at least ${count(READS_MIN)} reads`;
  return [...crowding, { code: 'little-traffic', text }];
}

function waste({ total, groups, isPartial }: Figures): UsageNote[] {
  const whole = isPartial ? 'the bytes in this report' : 'the stored bytes';
  const notes = groups.flatMap((group): UsageNote[] => {
    const [share, unread] = [group.bytes / total.bytes, group.neverRead ?? 0];
    if (unread < MOSTLY_UNREAD || share * unread < WASTE_SHARE_MIN) return [];
    const text = `${nameOf(group)} takes ${percent(share)} of ${whole}, and ${percent(unread)} of it is never read`;
    return [{ code: 'never-read', text }];
  });
  return notes.slice(0, WASTERS_MAX);
}

function sourceOfMisses({ total, groups }: Figures): UsageNote[] {
  const worst = groups.find((group) => missesOf(group) > missesOf(total) / 2);
  if (worst === undefined || worst.reads === total.reads || missesOf(total) < MISS_RATIO_MIN * total.reads) return [];
  const cause = mainCauseOf(worst);
  const text = `${nameOf(worst)} has ${percent(missesOf(worst) / missesOf(total))} of the misses`;
  return [{ code: 'most-misses', text: cause ? `${text}, and most of them are ${CAUSE_WORDS[cause]}` : text }];
}

function memory(figures: Figures): UsageNote[] {
  const { total, curve, curveNotes, isPartial, skew } = figures;
  const at = (factor: number) => curve.find(({ memoryFactor }) => memoryFactor === factor)?.hitRatio ?? Number.NaN;
  if (total.misses.evicted >= GAIN_MIN * total.reads) {
    // The curve is of all keys and ignores quotas. A report of some keys cannot tell which misses a maximum causes.
    const curable = isPartial && curveNotes.length > 0 ? 0 : 1 - cappedMissesOf(figures) / total.misses.evicted;
    const gainAt = (factor: number): number => curable * (at(factor) - at(1));
    const factor = [2, 4].find((one) => gainAt(one) >= GAIN_MIN);
    const evicted = `${percent(total.misses.evicted / total.reads)} of the reads miss an evicted key`;
    if (factor === undefined || skew?.isMainCause) return [{ code: 'evictions', text: evicted }];
    const gain = `would raise the cluster's hit ratio from ${percent(at(1))} to ${percent(at(1) + gainAt(factor))}`;
    return [{ code: 'more-memory', text: `${evicted}: ${factor === 2 ? 'twice' : 'four times'} the memory ${gain}` }];
  }
  const cause = missesOf(total) < MISS_RATIO_MIN * total.reads ? undefined : mainCauseOf(total);
  const why = cause && cause !== 'evicted' ? `most misses are ${CAUSE_WORDS[cause]}` : 'few reads miss an evicted key';
  return [{ code: 'enough-memory', text: `${why}, so more memory would not help` }];
}

const missesOf = ({ reads, hits }: UsageFigures): number => reads - hits;
const mainCauseOf = (figures: UsageFigures): ReadMissCause | undefined =>
  READ_MISS_CAUSES.find((cause) => figures.misses[cause] > missesOf(figures) / 2);
