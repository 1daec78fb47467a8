/**
 * Chooses the groups of keys that become labels. Every new label is a new series for Prometheus, so a group needs a
 * larger share to get a label than to keep it. A group without one counts for its nearest parent, and the sum over all
 * labels is always the whole.
 */
import { partsOf, wordOf } from '../../usage/parts.js';
import type { UsageGroup, UsageReport } from '../../usage/report.js';

/** With the empty prefix, which has the rest. */
const LABELS_MAX = 16;
/** The share of the items, bytes or reads that gets a label. */
const SHARE_MIN = 0.02;
/** The share of a group that has a label counts this many times. */
const KEPT_FACTOR = 4;

/** The groups that count for each prefix. */
export type Labels = ReadonlyMap<string, readonly UsageGroup[]>;

export function labelsOf({ groups, total }: Pick<UsageReport, 'groups' | 'total'>, before?: Labels): Labels {
  const labels = new Map<string, UsageGroup[]>([['', []]]);
  const add = (prefix: string, more: UsageGroup[]) => labels.set(prefix, [...(labels.get(prefix) ?? []), ...more]);
  const rank = ([prefix, its]: [string, UsageGroup[]]) => {
    const shares = (['items', 'bytes', 'reads'] as const).map(
      (figure) => its.reduce((sum, group) => sum + group[figure], 0) / (total[figure] || 1),
    );
    return { prefix, its, share: Math.max(...shares) * (before?.has(prefix) ? KEPT_FACTOR : 1) };
  };
  for (const group of groups) add(group.prefix, [group]);
  // Each round shortens a prefix. Long ones go first, so that small siblings can add up to a label.
  for (;;) {
    const ranked = [...labels].filter(([prefix]) => prefix !== '').map(rank);
    const unfit = ranked
      .sort((a, b) => b.share - a.share)
      .filter(({ prefix, share }, at) => share < SHARE_MIN || at >= LABELS_MAX - 1 || endsWithId(prefix));
    if (unfit.length === 0) return labels;
    const longest = Math.max(...unfit.map(({ prefix }) => prefix.length));
    for (const { prefix, its } of unfit.filter(({ prefix }) => prefix.length === longest)) {
      labels.delete(prefix);
      add(partsOf(prefix).slice(0, -1).join(''), its);
    }
  }
}

const endsWithId = (prefix: string): boolean => wordOf(partsOf(prefix).at(-1) ?? '') === '*';
