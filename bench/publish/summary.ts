/** The README's figures: a few cases against one Redis and against Redis Cluster, and the worst loss of all. */
import {
  type Contender,
  type Finding,
  findingsOf,
  formatFigure,
  printable,
  type Report,
  type Standing,
  verdictOf,
} from '../../src/bench/report/index.js';
import { isBottleneckOf } from '../compare/apps/bottleneck.js';
import { MERGED } from '../merge.js';
import { blocks, plain, table } from './markdown.js';

/** The rows are chosen before a run, whatever their results. A case of the first workload stands for its kind. */
const HEADLINES = [
  /^express\/rate$/,
  /^express-deployed\/rate$/,
  /^express-deployed\/bursts\/rate$/,
  /^express-deployed\/near\/rate$/,
  /^calls-deployed\/hit\/rate$/,
  /^calls-deployed\/sessionWrite\/rate$/,
  /^calls-deployed\/lock\/rate$/,
  /\/1x1\/rate$/,
  /\/3x2\/rate$/,
  /^kill\/failedWrites$/,
  /^silence\/failedWrites$/,
];

const isMerged = ({ notes = [] }: Report): boolean => notes.some((note) => note.startsWith(MERGED));

export function renderSummary(report: Report): string {
  const findings = findingsOf(report);
  const redis = report.contenders.filter(({ id }) => id.split('/')[0] === 'redis' && !id.endsWith('/wait'));
  const columns = [redis.filter(({ nodes }) => nodes === 1), redis.filter(({ nodes }) => nodes > 1)];
  const shown = HEADLINES.flatMap((id) => findings.find((one) => id.test(one.case.id)) ?? []);
  const isLimited = (finding: Finding) => report.notes?.some((note) => isBottleneckOf(note, finding.case));
  const rows = shown.map((finding) => [
    finding.case.title + (isLimited(finding) ? ' †' : ''),
    figureOf(finding.henge, finding.case.unit),
    ...columns.map((peers) => {
      const duel = duelOf(report, finding, peers);
      if (duel?.peer === undefined) return '';
      return figureOf(duel.peer, finding.case.unit) + (duel.outcome === 'win' || duel.outcome === 'loss' ? '' : ' ‡');
    }),
  ]);
  const legend = [
    'Each system has the figure of its best measured client. An empty cell was not measured.',
    ...(shown.some(isLimited)
      ? ["† For some client, the servers' or visitors' core was the limit, and not the app's."]
      : []),
    ...(rows.flat().some((cell) => cell.endsWith('‡')) ? ['‡ The rounds show no clear difference from Henge.'] : []),
  ];
  const [worst] = verdictOf(report).losses;
  const { cpu, cores } = report.machine;
  return blocks(
    table(['case', 'Henge', 'one Redis', 'Redis Cluster'], rows),
    legend.join('\n'),
    worst?.peer
      ? plain(
          `Henge's worst result of all is "${worst.case.title}", ${worst.result} than ${worst.peer.contender.server}.`,
        )
      : '',
    `Measured by \`${printable(report.command).replaceAll('`', "'")}\` on ${cores} cores of ${plain(cpu)}` +
      `${isMerged(report) ? ', with some parts from a later run' : ''}.\n` +
      '[Performance](docs/reference/performance.md) has all cases, the other peers and the method.',
  );
}

/** Judges a case against these peers alone. */
export function duelOf(report: Report, finding: Finding, peers: readonly Contender[]): Finding | undefined {
  // The other cases of its workload tell whether calls failed, which voids a win.
  const cases = report.cases.filter(({ workload }) => workload === finding.case.workload);
  const contenders = [finding.henge.contender, ...peers];
  return findingsOf({ ...report, cases, contenders }).find((one) => one.case === finding.case);
}

/** A median of 0 must not read as "never". */
export function figureOf({ value, highest }: Standing, unit: string): string {
  return formatFigure(value, unit) + (value === 0 && highest > 0 ? ` (at most ${formatFigure(highest)})` : '');
}
