/**
 * Derives the verdict from a report's rounds: where Henge loses, ties and wins against the best peer of each case.
 *
 * Henge is compared with each peer, so that picking the best cannot flatter it. It loses a case if any peer beats it,
 * and wins only if it beats every peer that ran to the end. It wins none in a workload in which its calls failed. The
 * strings are raw text: renderers escape them.
 */
import { counted } from '../../formats/wording.js';
import type { Case, Contender, ContenderId, Report, Timeline } from './model.js';
import {
  type Estimate,
  type Interval,
  judge,
  pairedRatio,
  ROUNDS_MIN,
  type Summary,
  summarize,
  widened,
} from './statistics.js';
import { asPrinted, formatFigure, formatInterval, formatRatio } from './wording.js';

const SLOW_JOIN_RATIO = 1.5;
/** A percentile of all calls that is this many times that of the median round is more than noise. */
const STALL_RATIO = 10;
/** A core that is less busy waits for something else, such as round trips or the load's generator. */
const FULL_SHARE = 0.85;
/** A note on cases that are missing. They may be losses, so the count must not stand without it. */
const MISSING = /failed and is missing|(was|were) not measured|^The run was interrupted/;
/** A note of `henge bench` on a limit such as --max-p99. Stored reports have these words too. */
const MISSED = /Threshold missed: /;
const OUTCOME_OF = { above: 'win', below: 'loss', equal: 'tie', inconclusive: 'inconclusive' } as const;

export interface Verdict {
  readonly headline: string;
  /** The limits that the run has missed. */
  readonly missed: readonly string[];
  /** Reasons to distrust or to qualify the figures: a quick run, failed calls, lost writes, skipped peers. */
  readonly warnings: readonly string[];
  /** The worst loss comes first. The other lists keep the order of the report. */
  readonly losses: readonly Finding[];
  readonly ties: readonly Finding[];
  readonly wins: readonly Finding[];
  /** The interval allows both a difference and none. */
  readonly inconclusive: readonly Finding[];
  /** Cases without a peer, with too few rounds, or spoilt by failed calls or misses. */
  readonly unjudged: readonly Finding[];
}

export type Outcome = 'loss' | 'tie' | 'win' | 'inconclusive' | 'unjudged';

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
  /** The two figures divided as they are printed, above 1 if Henge is better. Missing unless both are above 0. */
  readonly advantage?: number;
  /** Confidence interval of the paired rounds' ratio, which decides the outcome. An exact figure has none. */
  readonly interval?: Interval;
  /** The result in a few words: `1.50 × worse`, `no difference (1.02 ×)`. */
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
    inconclusive: those('inconclusive'),
    unjudged: those('unjudged'),
  };
  return {
    headline: headlineOf(report, groups),
    missed: (report.notes ?? []).filter((note) => MISSED.test(note)),
    warnings: warningsOf(report),
    ...groups,
  };
}

/** One finding for each case in which Henge has rounds, in the order of the report. */
export function findingsOf(report: Report): Finding[] {
  return report.cases.flatMap((measured) => findingOf(report, measured) ?? []);
}

/** The contenders that have rounds in the case, in the order of the report. */
export function standingsOf({ contenders }: Report, { rounds, overall }: Case): Standing[] {
  const byId = new Map(Object.entries(rounds));
  const overalls = new Map(Object.entries(overall ?? {}));
  return contenders.flatMap((contender) => {
    const values = byId.get(contender.id) ?? [];
    return values.length === 0 ? [] : [{ contender, ...summarize(values, overalls.get(contender.id)) }];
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
  const listed = standingsOf(report, measured).filter(({ contender }) => contender.isBaseline !== true);
  // The first Henge is judged, never the best of several. Another one is a peer only if the report has no other.
  const henge = listed.find(({ contender }) => contender.isHenge);
  if (henge === undefined) return undefined;
  const isAgainstItself = report.contenders.every(({ isHenge }) => isHenge);
  const lead = (a: Summary, b: Summary) => (measured.better === 'higher' ? a.value - b.value : b.value - a.value);
  const standings = listed.toSorted((a, b) => lead(b, a));
  const peers = standings.filter((other) => other !== henge && (isAgainstItself || !other.contender.isHenge));
  if ((report.kind === 'compare' || report.kind === 'cluster') && measured.better === 'neither') {
    const figures = listed.map(({ value, contender }) => `${formatFigure(value, measured.unit)} for ${contender.name}`);
    return { case: measured, outcome: 'unjudged', henge, standings, result: 'not judged', text: figures.join('; ') };
  }
  const duel = decisive(peers.map((other) => duelOf(measured, henge, other)));
  const ours = formatFigure(henge.value, measured.unit);
  if (duel === undefined)
    return { case: measured, outcome: 'unjudged', henge, standings, result: 'no peer', text: ours };

  const { peer, low, high } = duel;
  const hasRatio = henge.value > 0 && peer.value > 0;
  const hasInterval = hasRatio && duel.pairs >= ROUNDS_MIN;
  const flaw = report.kind === 'cluster' ? flawOf(report, measured, henge, duel) : undefined;
  const isVoid = duel.outcome === 'win' && hasFailed(report, measured, henge.contender.id);
  const [above, below] = measured.better === 'higher' ? [henge, peer] : [peer, henge];
  const ratio = asPrinted(above.value) / asPrinted(below.value);
  // On a machine that drifts, the figures may contradict the paired rounds.
  const times = duel.outcome === 'loss' ? 1 / ratio : ratio;
  const factor = hasRatio && times > 1 ? `${formatRatio(times)} ` : '';
  const aside = hasRatio ? ` (${formatRatio(ratio)})` : '';
  const results: Record<Outcome, string> = {
    loss: `${factor}worse`,
    win: isVoid ? 'calls failed' : `${factor}better`,
    tie: `no difference${aside}`,
    inconclusive: `inconclusive${aside}`,
    unjudged: 'too few rounds',
  };
  const result = flaw === undefined ? results[duel.outcome] : `not judged, since ${flaw}`;
  const isUneven = duel.outcome === 'inconclusive' && judge(duel) !== 'inconclusive';
  const rounds = isUneven ? 'a few rounds were unlike the rest' : `paired rounds ${formatInterval(duel)}`;
  const figures = `${ours} against ${formatFigure(peer.value, measured.unit)} for ${peer.contender.name}`;
  return {
    case: measured,
    outcome: isVoid || flaw ? 'unjudged' : duel.outcome,
    henge,
    peer,
    standings,
    ...(hasRatio && { advantage: ratio }),
    ...(hasInterval && { interval: { low, high } }),
    result,
    text: `${result}: ${figures}${hasInterval && !flaw ? `; ${rounds}` : ''}`,
  };
}

/** Why two sides of `henge bench` did unequal work: a failed call is in no latency, and a miss moves no value. */
function flawOf(report: Report, measured: Case, henge: Standing, { peer, outcome }: Duel): string | undefined {
  const failing = [henge.contender, peer.contender].filter(({ id }) => hasFailed(report, measured, id));
  if (failing.length > 0) return `calls of ${failing.map(({ name }) => name).join(' and ')} failed`;
  if (outcome !== 'win' && outcome !== 'loss') return undefined;
  const [ahead, behind] = outcome === 'win' ? [henge.contender, peer.contender] : [peer.contender, henge.contender];
  const hits = report.cases.find(({ metric }) => metric === 'hitRatio')?.rounds;
  const hasFewer = hits && judge(pairedRatio(hits[ahead.id] ?? [], hits[behind.id] ?? [])) === 'below';
  return hasFewer ? `${ahead.name} had a lower hit ratio` : undefined;
}

/** Henge against one peer. */
interface Duel extends Estimate {
  readonly peer: Standing;
  readonly pairs: number;
  readonly outcome: Outcome;
}

function duelOf({ rounds, overall, better, isExact }: Case, henge: Standing, peer: Standing): Duel {
  const [ours = [], theirs = []] = [henge, peer].map(({ contender }) => rounds[contender.id]);
  const estimate = better === 'higher' ? pairedRatio(ours, theirs) : pairedRatio(theirs, ours);
  const pairs = Math.min(henge.rounds, peer.rounds);
  const isJudged = isExact === true || pairs >= ROUNDS_MIN;
  // Paired rounds ignore a stall in a few of them, so the percentiles of all calls must bear them out.
  const isOverall = overall !== undefined && henge.value > 0 && peer.value > 0;
  const ratio = isOverall ? (henge.value / peer.value) ** (better === 'higher' ? 1 : -1) : estimate.ratio;
  const outcome = isJudged ? OUTCOME_OF[judge(widened(estimate, ratio))] : 'unjudged';
  return { ...estimate, ratio, peer, pairs, outcome };
}

/** A peer that left early was slower than another, so its wide interval alone does not stand in the way of a win. */
function decisive(duels: readonly Duel[]): Duel | undefined {
  const sorted = duels.toSorted((a, b) => a.ratio - b.ratio);
  const pairsMax = Math.max(...duels.map(({ pairs }) => pairs));
  const finalists = sorted.filter(({ pairs, ratio }) => pairs === pairsMax || (ratio < 1 && pairs < ROUNDS_MIN));
  return (
    sorted.find(({ outcome }) => outcome === 'loss') ??
    finalists.find(({ outcome }) => outcome !== 'win') ??
    finalists[0]
  );
}

function hasFailed({ cases }: Report, { workload, copies }: Case, id: ContenderId): boolean {
  return cases.some(
    (other) => other.workload === workload && other.copies === copies && Number(other.failures?.[id]) > 0,
  );
}

function headlineOf(report: Report, groups: Omit<Verdict, 'headline' | 'missed' | 'warnings'>): string {
  const { losses, ties, wins, inconclusive, unjudged } = groups;
  const judged = losses.length + ties.length + wins.length + inconclusive.length;
  if (report.kind === 'cluster') return report.contenders.map((side) => servedBy(report, side)).join(' ');
  if (judged === 0) {
    if (report.kind === 'soak') return 'A soak of Henge alone, with no peer to compare with.';
    return 'No verdict: no case has a peer and enough rounds.';
  }
  const open = inconclusive.length;
  const rest =
    (open === 0 ? '' : ` The other ${open === 1 ? 'one is' : `${open} are`} inconclusive.`) +
    (unjudged.length === 0 ? '' : ` No verdict on ${counted(unjudged.length, 'other case')}.`);
  if (ties.length === judged) return `No difference from the best peer in ${counted(judged, 'case')}.${rest}`;
  return (
    `Against the best peer of each case, Henge loses ${losses.length} of ${counted(judged, 'case')}, ` +
    `shows no difference in ${ties.length} and wins ${wins.length}.${rest}`
  );
}

/** One side's run of `henge bench` in a sentence. */
function servedBy(report: Report, contender: Contender): string {
  const [rate, p99, hitRatio] = ['rate', 'p99', 'hitRatio'].map((metric) => {
    const measured = report.cases.find((one) => one.metric === metric);
    const standing = measured && standingsOf(report, measured).find((one) => one.contender === contender);
    return standing && formatFigure(standing.value, measured.unit);
  });
  if (rate === undefined) return `${contender.name} finished no round.`;
  const failed = report.cases.reduce((sum, { failures }) => sum + (failures?.[contender.id] ?? 0), 0);
  const failures = failed > 0 ? `, and failed ${counted(failed, 'call')}` : '';
  const hits = hitRatio === undefined ? '' : ` and a hit ratio of ${hitRatio}`;
  return `${contender.name} served ${rate}${p99 === undefined ? '' : ` with a p99 of ${p99}`}${hits}${failures}.`;
}

/** A sentence if the throughput of Henge or of the deciding peer had a limit other than the core under test. */
export function idleWarningOf({ case: { title, busy }, henge, peer }: Finding): string | undefined {
  const idle = [henge, ...(peer ? [peer] : [])].flatMap(({ contender: { id, name } }) => {
    const share = busy?.[id] ?? 1;
    return share < FULL_SHARE ? `${Math.round(100 * share)} % for ${name}` : [];
  });
  if (idle.length === 0) return undefined;
  return `"${title}" is no capacity, since the core under test was not full: ${idle.join(', ')}.`;
}

function stallWarnings(report: Report): string[] {
  const isOfMedians = ({ metric, overall, rounds }: Case) =>
    /\bp99\b/.test(metric) && overall === undefined && Object.values(rounds).some(({ length }) => length > 1);
  const causeOf = ({ pausedMs }: Case, { id, name }: Contender, ms: number) =>
    (pausedMs?.[id] ?? 0) >= ms / 2 ? `The generator paused while it measured ${name}` : `${name} stalled`;
  const stalls = report.cases.flatMap((measured) =>
    standingsOf(report, measured)
      .filter(({ value, median }) => median > 0 && value > STALL_RATIO * median)
      .map(
        ({ contender, value, median }) =>
          `${causeOf(measured, contender, value)} in some rounds of "${measured.title}": ` +
          `${formatFigure(value, measured.unit)} over all calls, ` +
          `and ${formatFigure(median, measured.unit)} in the median round.`,
      ),
  );
  if (!report.cases.some(isOfMedians)) return stalls;
  return [...stalls, 'This report has percentiles that are medians of rounds, which hide rare stalls.'];
}

/** Some reports have the join only as a single event. That gets no verdict, but readers must see a much slower one. */
function slowJoinWarnings(report: Report, isHenge: (id: ContenderId) => boolean): string[] {
  if (report.cases.some(({ id }) => id === 'join/duration')) return [];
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
  if (ours === undefined || best === undefined || ours.seconds < SLOW_JOIN_RATIO * best.seconds) return [];
  return [
    `Henge is slower in the join: its slots moved for ${formatFigure(ours.seconds, 's')}, against ` +
      `${formatFigure(best.seconds, 's')} for ${nameOf(report, best.contender)}.`,
  ];
}

/** If an event has cases, they give the median of its rounds, and its timeline is the worst round. */
function occasionOf({ cases }: Report, event: string): string {
  return cases.some(({ id }) => id.startsWith(`${event}/`))
    ? `In its worst round of the ${event}`
    : `During the ${event}`;
}

function warningsOf(report: Report): string[] {
  const isHenge = (id: ContenderId) => report.contenders.some((other) => other.id === id && other.isHenge);
  // A suite may measure a peer alone, and so may `henge bench`, which also has figures that only one side tells.
  const expected = report.kind === 'suite' || report.kind === 'cluster' ? [] : report.cases;
  const withoutHenge = expected.filter((measured) => findingOf(report, measured) === undefined);
  return [
    ...(report.isQuick ? ['This is a quick run: its rounds are too short and too few for a claim.'] : []),
    ...(report.notes ?? []).filter((note) => MISSING.test(note)),
    ...(report.caveats ?? []),
    ...slowJoinWarnings(report, isHenge),
    ...stallWarnings(report),
    ...findingsOf(report).flatMap((finding) => idleWarningOf(finding) ?? []),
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
          `${occasionOf(report, timeline.event)}, ${timelineName(report, timeline)} failed ` +
          `${counted(timeline.failedReads, 'read')} and ${counted(timeline.failedWrites, 'write')}, ` +
          `and lost ${counted(timeline.lostWrites, 'acknowledged write')}.`,
      ),
    ...report.skipped.map(
      ({ name, reason, install }) =>
        `${name} was skipped: ${reason.replace(/\.$/, '')}.${install === '' ? '' : ` To install it: ${install}`}`,
    ),
  ];
}
