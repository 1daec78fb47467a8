/** The guarantees of docs/concepts/guarantees.md that a comparison can check. A fault may only fail writes. */
import type { Report } from '../../src/bench/report/index.js';

const WORDS = { failedReads: 'failed reads', failedWrites: 'failed writes', lostWrites: 'lost writes' };
type Count = keyof typeof WORDS;

/** The counts that must be 0 in every round, by part. */
const NONE: Readonly<Record<string, readonly Count[]>> = {
  join: ['failedReads', 'failedWrites', 'lostWrites'],
  'join-large': ['failedReads', 'failedWrites', 'lostWrites'],
  kill: ['failedReads', 'lostWrites'],
  silence: ['failedReads', 'lostWrites'],
  partition: ['lostWrites'],
  slow: ['lostWrites'],
};

/** A sentence for each guarantee that Henge broke. A timeline is the worst round, and a case has all of them. */
export function brokenGuarantees(report: Pick<Report, 'contenders' | 'cases' | 'timelines'>): string[] {
  return report.timelines.flatMap((timeline) => {
    const { event, contender } = timeline;
    const henge = report.contenders.find(({ id, isHenge }) => isHenge && id === contender);
    if (henge === undefined) return [];
    return (NONE[event] ?? []).flatMap((count) => {
      const rounds = report.cases.find(({ id }) => id === `${event}/${count}`)?.rounds[contender] ?? [];
      const worst = Math.max(timeline[count], ...rounds);
      return worst === 0 ? [] : [`${henge.name} broke a guarantee in the part "${event}": ${worst} ${WORDS[count]}.`];
    });
  });
}
