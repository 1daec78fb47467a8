/**
 * Derives the verdict from a report's rounds: where Henge loses, ties and wins against the best peer of each case.
 *
 * Doubt goes against Henge. It loses a case if any peer beats it, even when a noisier peer has the best median, and it
 * wins none in a workload in which its calls failed. The strings are raw text: renderers escape them.
 */
import type { Case, Contender, ContenderId, Report, Timeline } from './model.js';
import { differs, ROUNDS_MIN, type Summary, summarize } from './statistics.js';
import { counted, formatFigure, formatRatio } from './wording.js';

const WIDE_TIE_RATIO = 1.5;

export interface Verdict {
  readonly headline: string;
  /** Reasons to distrust or to qualify the figures: a quick run, failed calls, lost writes, skipped peers. */
  readonly warnings: readonly string[];
  /** The worst loss comes first. The other lists keep the order of the report. */
  readonly losses: readonly Finding[];
  readonly ties: readonly Finding[];
  readonly wins: readonly Finding[];
  /** Cases without a peer, with too few rounds, or won with failed calls. */
  readonly unjudged: readonly Finding[];
}

export type Outcome = 'loss' | 'tie' | 'win' | 'unjudged';

export interface Standing extends Summary {
  readonly contender: Contender;
}

export interface Finding {
  readonly case: Case;
  readonly outcome: Outcome;
  readonly henge: Standing;
  readonly peer?: Standing;
  /** All contenders of the case, the best first. */
  readonly standings: readonly Standing[];
  /** Ratio of the medians, above 1 if Henge is better. It is missing without a peer, or if a median is not positive. */
  readonly advantage?: number;
  /** The result in a few words: `1.50 × worse`, `no difference`. */
  readonly result: string;
  /** The result in one sentence, without the case's title. */
  readonly text: string;
}

export function verdictOf(report: Report): Verdict {
  const findings = findingsOf(report);
  const those = (outcome: Outcome) => findings.filter((finding) => finding.outcome === outcome);
  const groups = {
    losses: those('loss').sort((a, b) => (a.advantage ?? 0) - (b.advantage ?? 0)),
    ties: those('tie'),
    wins: those('win'),
    unjudged: those('unjudged'),
  };
  return {
    headline: headlineOf(report, groups),
    warnings: [...warningsOf(report), ...noiseWarnings(groups.ties)],
    ...groups,
  };
}

/** One finding for each case in which Henge has rounds, in the order of the report. */
export function findingsOf(report: Report): Finding[] {
  return report.cases.flatMap((measured) => findingOf(report, measured) ?? []);
}

/** The contenders that have rounds in the case, in the order of the report. */
export function standingsOf({ contenders }: Report, { rounds }: Case): Standing[] {
  const byId = new Map(Object.entries(rounds));
  return contenders.flatMap((contender) => {
    const values = byId.get(contender.id) ?? [];
    return values.length === 0 ? [] : [{ contender, ...summarize(values) }];
  });
}

export function nameOf({ contenders }: Report, id: ContenderId): string {
  return contenders.find((contender) => contender.id === id)?.name ?? id;
}

/** The contender's name, with the label that tells its timelines apart. */
export function timelineName(report: Report, { contender, label }: Timeline): string {
  return label === undefined ? nameOf(report, contender) : `${nameOf(report, contender)} (${label})`;
}

function findingOf(report: Report, measured: Case): Finding | undefined {
  const listed = standingsOf(report, measured);
  // The first Henge is judged, never the best of several. Another one is a peer only if the report has no other.
  const henge = listed.find(({ contender }) => contender.isHenge);
  if (henge === undefined) return undefined;
  const isAgainstItself = report.contenders.every(({ isHenge }) => isHenge);
  const lead = (a: Summary, b: Summary) => (measured.better === 'higher' ? a.median - b.median : b.median - a.median);
  const standings = listed.toSorted((a, b) => lead(b, a));
  const peers = standings.filter((other) => other !== henge && (isAgainstItself || !other.contender.isHenge));
  const isJudged = (other: Standing) => measured.isExact === true || Math.min(henge.rounds, other.rounds) >= ROUNDS_MIN;
  const winner = peers.find((other) => isJudged(other) && lead(other, henge) > 0 && differs(henge, other));
  const peer = winner ?? peers[0];
  const ours = formatFigure(henge.median, measured.unit);
  if (peer === undefined)
    return { case: measured, outcome: 'unjudged', henge, standings, result: 'no peer', text: ours };

  const [above, below] = measured.better === 'higher' ? [henge, peer] : [peer, henge];
  const advantage = above.median > 0 && below.median > 0 ? above.median / below.median : undefined;
  const figures = `${ours} against ${formatFigure(peer.median, measured.unit)} for ${peer.contender.name}`;
  const factor = advantage === undefined ? '' : `${formatRatio(Math.max(advantage, 1 / advantage))} `;
  const finding = (outcome: Outcome, result: string): Finding => ({
    case: measured,
    outcome,
    henge,
    peer,
    standings,
    ...(advantage === undefined ? {} : { advantage }),
    result,
    text: `${result}: ${figures}`,
  });
  if (winner !== undefined) return finding('loss', `${factor}worse`);
  if (!isJudged(peer)) return finding('unjudged', 'too few rounds');
  if (!differs(henge, peer)) return finding('tie', 'no difference');
  if (hasFailed(report, measured, henge.contender.id)) return finding('unjudged', 'calls failed');
  return finding('win', `${factor}better`);
}

function hasFailed({ cases }: Report, { workload, copies }: Case, id: ContenderId): boolean {
  return cases.some(
    (other) => other.workload === workload && other.copies === copies && Number(other.failures?.[id]) > 0,
  );
}

function headlineOf(report: Report, { losses, ties, wins, unjudged }: Omit<Verdict, 'headline' | 'warnings'>): string {
  const judged = losses.length + ties.length + wins.length;
  if (judged === 0) {
    if (report.kind === 'soak') return 'A soak of Henge alone, with no peer to compare with.';
    if (report.kind === 'cluster') return 'One running cluster, with no peer to compare with.';
    return 'No verdict: no case has a peer and enough rounds.';
  }
  const rest = unjudged.length === 0 ? '' : ` No verdict on ${counted(unjudged.length, 'other case')}.`;
  if (ties.length === judged) return `No difference from the best peer in ${counted(judged, 'case')}.${rest}`;
  return (
    `Against the best peer of each case, Henge loses ${losses.length} of ${counted(judged, 'case')}, ` +
    `shows no difference in ${ties.length} and wins ${wins.length}.${rest}`
  );
}

/** A tie between medians that are far apart says more about the machine than about the contenders. */
function noiseWarnings(ties: readonly Finding[]): string[] {
  const wide = ties.filter(({ advantage = 1 }) => Math.max(advantage, 1 / advantage) >= WIDE_TIE_RATIO);
  if (wide.length === 0) return [];
  return [
    `In ${counted(wide.length, 'case')} with no difference, the medians are ${WIDE_TIE_RATIO} × or more apart. ` +
      'The rounds vary too much to tell; a quieter machine may show a difference.',
  ];
}

/** A join is a single event and gets no verdict, but a much slower one is a loss that readers must see. */
function slowJoinWarnings(report: Report, isHenge: (id: ContenderId) => boolean): string[] {
  const joins = report.timelines
    .filter(({ event }) => event === 'join')
    .map(({ contender, marks }) => {
      const atMs = (label: string) => marks.find((mark) => mark.label === label)?.atMs ?? Number.NaN;
      return { contender, seconds: (atMs('done') - atMs('slots move')) / 1000 };
    })
    .filter(({ seconds }) => seconds > 0)
    .sort((a, b) => a.seconds - b.seconds);
  const ours = joins.find(({ contender }) => isHenge(contender));
  const best = joins.find(({ contender }) => !isHenge(contender));
  if (ours === undefined || best === undefined || ours.seconds < WIDE_TIE_RATIO * best.seconds) return [];
  return [
    `Henge is slower in the join: its slots moved for ${formatFigure(ours.seconds, 's')}, against ` +
      `${formatFigure(best.seconds, 's')} for ${nameOf(report, best.contender)}.`,
  ];
}

function warningsOf(report: Report): string[] {
  const isHenge = (id: ContenderId) => report.contenders.some((other) => other.id === id && other.isHenge);
  const withoutHenge = report.cases.filter((measured) => findingOf(report, measured) === undefined);
  return [
    ...(report.isQuick ? ['This is a quick run: its rounds are too short and too few for a claim.'] : []),
    ...slowJoinWarnings(report, isHenge),
    ...report.cases.flatMap(({ title, failures = {} }) =>
      Object.entries(failures)
        .filter(([, failed]) => failed > 0)
        .map(([id, failed]) => `${nameOf(report, id)} failed ${counted(failed, 'call')} in "${title}".`),
    ),
    ...withoutHenge.map(({ title }) => `Henge has no result in "${title}".`),
    ...report.timelines
      .filter(({ contender }) => isHenge(contender))
      .filter(({ failedReads, failedWrites, lostWrites }) => failedReads + failedWrites + lostWrites > 0)
      .map(
        (timeline) =>
          `During the ${timeline.event}, ${timelineName(report, timeline)} failed ` +
          `${counted(timeline.failedReads, 'read')} and ${counted(timeline.failedWrites, 'write')}, ` +
          `and lost ${counted(timeline.lostWrites, 'acknowledged write')}.`,
      ),
    ...report.skipped.map(
      ({ name, reason, install }) =>
        `${name} was skipped: ${reason.replace(/\.$/, '')}.${install === '' ? '' : ` To install it: ${install}`}`,
    ),
  ];
}
