/**
 * `npm run bench -- diff BASE.json HEAD.json`: what became faster or slower between two runs.
 *
 * It uses the verdict's intervals. Two runs do not alternate, so a machine that changed its speed looks like a change
 * in the code; the peers reveal that, since their code is the same in both runs.
 */
import {
  formatFigure,
  formatMachine,
  formatSpread,
  judge,
  type Report,
  ReportError,
  readReport,
  summarize,
  UNPAIRED_RULE,
  verdictOf,
} from '../src/bench/report/index.js';
import { differs, ROUNDS_MIN, unpairedRatio } from '../src/bench/report/statistics.js';
import { columns, printableLines, section } from '../src/bench/report/wording.js';
import { counted } from '../src/formats/wording.js';
import { type DiffRow, entriesOf } from './diff/entries.js';

interface Pair {
  readonly base: DiffRow;
  readonly head: DiffRow;
  readonly change: 'worse' | 'better' | 'changed' | 'unsure' | 'inconclusive' | 'none';
}

/** Throws a ReportError if a file is no report, or if the two have no figure in common. */
export async function diffFiles(basePath: string, headPath: string): Promise<string> {
  const base = await readReport(basePath);
  const head = await readReport(headPath);
  const [inBase, inHead] = [entriesOf(base), entriesOf(head)];
  const pairs = inBase.flatMap((before): Pair[] => {
    const after = inHead.find((entry) => isSame(entry, before));
    return after === undefined ? [] : [{ base: before, head: after, change: changeOf(before, after) }];
  });
  const ours = pairs.filter((pair) => !pair.head.isPeer);
  if (ours.length === 0) {
    const cause = `this run of ${kindOf(head)} has no figure in common with ${basePath} (${kindOf(base)})`;
    throw new ReportError(headPath, cause);
  }
  const those = (change: Pair['change']) => ours.filter((pair) => pair.change === change);
  const peers = pairs.filter(({ head: { isPeer }, change }) => isPeer && (change === 'better' || change === 'worse'));
  return printableLines([
    `base  ${describe(basePath, base)}`,
    `head  ${describe(headPath, head)}`,
    ...section('Slower or worse', table(those('worse'))),
    ...section('Faster or better', table(those('better'))),
    ...section('Changed, neither better nor worse', table(those('changed'))),
    ...section(`Cannot tell: fewer than ${ROUNDS_MIN} rounds`, table(those('unsure'))),
    ...section('Inconclusive: the rounds vary too much', table(those('inconclusive'))),
    ...section('No difference', table(those('none'))),
    ...section('Only in base', onlyIn(inBase, inHead)),
    ...section('Only in head', onlyIn(inHead, inBase)),
    ...section('Peers that changed', table(peers)),
    ...section('Rule', UNPAIRED_RULE.split(/(?<=\.) /)),
    ...section('Warnings', [
      ...mismatches(base, head),
      ...(peers.length > 0 ? ['Peers changed too, so the machine may have caused the differences.'] : []),
      ...warningsOf(base).map((warning) => `base: ${warning}`),
      ...warningsOf(head).map((warning) => `head: ${warning}`),
    ]),
    '',
    `${counted(ours.length, 'figure')}: ${those('worse').length} slower or worse, ` +
      `${those('better').length} faster or better, ${those('none').length} with no difference` +
      `${ours.some(isOpen) ? `, ${ours.filter(isOpen).length} with no verdict` : ''}.`,
  ]);
}

const summaryOf = ({ rounds, overall }: DiffRow) => summarize(rounds, overall);
const isOpen = ({ change }: Pair) => ['unsure', 'inconclusive', 'changed'].includes(change);
const isSame = (a: DiffRow, b: DiffRow) => a.key === b.key && a.unit === b.unit;

function changeOf(base: DiffRow, head: DiffRow): Pair['change'] {
  const [before, after] = [summaryOf(base), summaryOf(head)];
  if (before.value === after.value) return 'none';
  if (!head.isExact && Math.min(before.rounds, after.rounds) < ROUNDS_MIN) return 'unsure';
  if (!differs(before, after)) {
    const interval = intervalOf(base, head);
    const isEqual = interval === undefined ? head.isExact : judge(interval) === 'equal';
    return isEqual ? 'none' : 'inconclusive';
  }
  if (head.better === 'neither') return 'changed';
  return after.value > before.value === (head.better === 'higher') ? 'better' : 'worse';
}

/** The confidence interval of head / base; undefined with too few rounds, or if one is not positive. */
function intervalOf(base: DiffRow, head: DiffRow) {
  const hasOne = [base, head].every(({ rounds }) => rounds.length >= ROUNDS_MIN && rounds.every((value) => value > 0));
  return hasOne ? unpairedRatio(summaryOf(head), summaryOf(base)) : undefined;
}

const kindOf = ({ kind, suite }: Report): string => suite ?? (kind === 'cluster' ? 'henge bench' : kind);

function describe(path: string, report: Report): string {
  const { at, versions } = report;
  return [path, kindOf(report), at, versions.henge && `Henge ${versions.henge}`].filter(Boolean).join(', ');
}

/** The notes of a suite tell which figures or rounds are missing. */
function warningsOf(report: Report): string[] {
  return [...verdictOf(report).warnings, ...(report.kind === 'suite' ? (report.notes ?? []) : [])];
}

function table(pairs: readonly Pair[]): string[] {
  if (pairs.length === 0) return [];
  const rows = pairs.map(({ base, head, change }) => [
    head.title,
    formatFigure(summaryOf(base).value, base.unit),
    formatFigure(summaryOf(head).value, head.unit),
    change === 'none' ? 'none' : percent(summaryOf(base).value, summaryOf(head).value),
    formatInterval(base, head),
    formatSpread(summaryOf(base)),
    formatSpread(summaryOf(head)),
  ]);
  return columns([['figure', 'base', 'head', 'change', 'interval', 'base spread', 'head spread'], ...rows]);
}

function formatInterval(base: DiffRow, head: DiffRow): string {
  const interval = intervalOf(base, head);
  return interval === undefined ? '-' : `${percent(1, interval.low)} to ${percent(1, interval.high)}`;
}

function percent(base: number, head: number): string {
  if (base === 0) return 'from 0';
  return `${head > base ? '+' : '-'}${Math.abs(((head - base) / base) * 100).toFixed(0)} %`;
}

function onlyIn(entries: readonly DiffRow[], others: readonly DiffRow[]): string[] {
  return entries
    .filter((entry) => !entry.isPeer && !others.some((other) => isSame(other, entry)))
    .map((entry) => `${entry.title}: ${formatFigure(summaryOf(entry).value, entry.unit)}`);
}

function settingsOf({ kind, isQuick, settings, contenders }: Report): Record<string, string> {
  const ofContenders = (kind === 'suite' ? [] : contenders).flatMap(({ id, nodes, copies, settings: own }) =>
    Object.entries({ nodes, copies, ...own }).map(([name, value]) => [`${name} of ${id}`, String(value)]),
  );
  return { '--quick': String(isQuick), ...settings, ...Object.fromEntries(ofContenders) };
}

/** Everything that differs between the runs apart from Henge's own version. */
function mismatches(base: Report, head: Report): string[] {
  const factsOf = (report: Report) =>
    new Map([
      ['The benchmark', kindOf(report)],
      ['The machine', formatMachine(report.machine)],
      ...Object.entries(report.versions)
        .filter(([name]) => name.toLowerCase() !== 'henge')
        .map(([name, version]) => [`The version of ${name}`, version] as const),
      ...Object.entries(settingsOf(report)).map(([name, value]) => [`The setting "${name}"`, value] as const),
    ]);
  const [before, after] = [factsOf(base), factsOf(head)];
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((name) => before.get(name) !== after.get(name))
    .map((name) => `${name} differs: ${before.get(name) ?? 'none'} in base, ${after.get(name) ?? 'none'} in head.`);
}
