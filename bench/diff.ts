/**
 * `npm run bench -- diff BASE.json HEAD.json`: what became faster or slower between two runs.
 *
 * It uses the verdict's intervals. Two runs do not alternate, so a machine that changed its speed looks like a change
 * in the code; the peers reveal that, since their code is the same in both runs.
 */
import { formatFigure, formatMachine, formatSpread, ReportError, UNPAIRED_RULE } from '../src/bench/report/index.js';
import { differs, ROUNDS_MIN } from '../src/bench/report/statistics.js';
import { columns, counted, printableLines, section } from '../src/bench/report/wording.js';
import { type Entry, type Run, readRun } from './diff/run.js';

interface Pair {
  readonly base: Entry;
  readonly head: Entry;
  readonly change: 'worse' | 'better' | 'changed' | 'unsure' | 'none';
}

/** Throws a ReportError if a file is no report, or if the two have no figure in common. */
export async function diffFiles(basePath: string, headPath: string): Promise<string> {
  const base = await readRun(basePath);
  const head = await readRun(headPath);
  const pairs = base.entries.flatMap((before): Pair[] => {
    const after = head.entries.find((entry) => isSame(entry, before));
    return after === undefined ? [] : [{ base: before, head: after, change: changeOf(before, after) }];
  });
  const ours = pairs.filter((pair) => !pair.head.isPeer);
  if (ours.length === 0) {
    throw new ReportError(headPath, `this run of ${head.kind} has no figure in common with ${basePath} (${base.kind})`);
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
    ...section('No difference', table(those('none'))),
    ...section('Only in base', onlyIn(base, head)),
    ...section('Only in head', onlyIn(head, base)),
    ...section('Peers that changed', table(peers)),
    ...section('Rule', UNPAIRED_RULE.split(/(?<=\.) /)),
    ...section('Warnings', [
      ...mismatches(base, head),
      ...(peers.length > 0 ? ['Peers changed too, so the machine may have caused the differences.'] : []),
      ...base.warnings.map((warning) => `base: ${warning}`),
      ...head.warnings.map((warning) => `head: ${warning}`),
    ]),
    '',
    `${counted(ours.length, 'figure')}: ${those('worse').length} slower or worse, ` +
      `${those('better').length} faster or better, ${those('none').length} with no difference` +
      `${ours.some(isOpen) ? `, ${ours.filter(isOpen).length} with no verdict` : ''}.`,
  ]);
}

const isOpen = ({ change }: Pair) => change === 'unsure' || change === 'changed';
const isSame = (a: Entry, b: Entry) => a.key === b.key && a.unit === b.unit;

function changeOf(base: Entry, head: Entry): Pair['change'] {
  const isJudged = head.isExact || Math.min(base.summary.rounds, head.summary.rounds) >= ROUNDS_MIN;
  if (!isJudged && base.summary.median !== head.summary.median) return 'unsure';
  if (!differs(base.summary, head.summary)) return 'none';
  if (head.better === undefined) return 'changed';
  return head.summary.median > base.summary.median === (head.better === 'higher') ? 'better' : 'worse';
}

function describe(path: string, { kind, at, versions }: Run): string {
  return [path, kind, at, versions.henge && `Henge ${versions.henge}`].filter(Boolean).join(', ');
}

function table(pairs: readonly Pair[]): string[] {
  if (pairs.length === 0) return [];
  const rows = pairs.map(({ base, head, change }) => [
    head.title,
    formatFigure(base.summary.median, base.unit),
    formatFigure(head.summary.median, head.unit),
    change === 'none' ? 'none' : percent(base.summary.median, head.summary.median),
    formatSpread(base.summary),
    formatSpread(head.summary),
  ]);
  return columns([['figure', 'base', 'head', 'change', 'base spread', 'head spread'], ...rows]);
}

function percent(base: number, head: number): string {
  if (base === 0) return 'from 0';
  return `${head > base ? '+' : '-'}${Math.abs(((head - base) / base) * 100).toFixed(0)} %`;
}

function onlyIn(run: Run, other: Run): string[] {
  return run.entries
    .filter((entry) => !entry.isPeer && !other.entries.some((candidate) => isSame(candidate, entry)))
    .map(({ title, summary, unit }) => `${title}: ${formatFigure(summary.median, unit)}`);
}

/** Everything that differs between the runs apart from Henge's own version. */
function mismatches(base: Run, head: Run): string[] {
  const factsOf = ({ kind, machine, versions, settings }: Run) =>
    new Map([
      ['The benchmark', kind],
      ['The machine', machine === undefined ? 'unknown' : formatMachine(machine)],
      ...Object.entries(versions)
        .filter(([name]) => name.toLowerCase() !== 'henge')
        .map(([name, version]) => [`The version of ${name}`, version] as const),
      ...Object.entries(settings).map(([name, value]) => [`The setting "${name}"`, value] as const),
    ]);
  const [before, after] = [factsOf(base), factsOf(head)];
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((name) => before.get(name) !== after.get(name))
    .map((name) => `${name} differs: ${before.get(name) ?? 'none'} in base, ${after.get(name) ?? 'none'} in head.`);
}
