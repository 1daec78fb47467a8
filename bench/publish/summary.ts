/** The README's figures: four headline cases, and the worst loss. */
import {
  type Finding,
  findingsOf,
  formatFigure,
  printable,
  type Report,
  type Standing,
  verdictOf,
} from '../../src/bench/report/index.js';
import { MERGED, otherBuildsIn } from '../merge.js';
import { blocks, plain, table } from './markdown.js';

/**
 * The rows are chosen before a run, whatever their results: the first that the report has. A case of the first workload
 * stands for its kind.
 */
const HEADLINES = [
  /^express\/rate$/,
  /^express-deployed\/rate$/,
  /\/1x1\/rate$/,
  /^kill\/failedWrites$/,
  /^slow\/p99$/,
  /\/memory$/,
];
const HEADLINES_MAX = 4;

export const isMerged = ({ notes = [] }: Report): boolean => notes.some((note) => note.startsWith(MERGED));

export function renderSummary(report: Report): string {
  const { headline, losses } = verdictOf(report);
  const findings = findingsOf(report);
  const chosen = HEADLINES.flatMap((id) => findings.find((finding) => id.test(finding.case.id)) ?? []);
  const [worst] = losses;
  const others = chosen.slice(0, HEADLINES_MAX).filter((finding) => finding.case !== worst?.case);
  const rows = [...others.map((finding) => rowOf(finding)), ...(worst ? [rowOf(worst, ', the worst loss')] : [])];
  const { cpu, cores } = report.machine;
  return blocks(
    table(['case', 'Henge', 'best peer', 'result'], rows),
    `${headline}\nMeasured by \`${printable(report.command).replaceAll('`', "'")}\` on ${cores} cores of ` +
      `${plain(cpu)}${isMerged(report) ? ', with some parts from a later run' : ''}; ` +
      `[all cases and their conditions](docs/reference/performance.md).`,
    otherBuildsIn(report).map(plain).join('\n'),
  );
}

function rowOf({ case: { title, unit }, henge, peer, result }: Finding, remark = ''): string[] {
  // The table has no room for the peer's client.
  const theirs = peer && `${figureOf(peer, unit)}, ${peer.contender.server}`;
  return [title, figureOf(henge, unit), theirs ?? '', result + remark];
}

/** A median of 0 must not read as "never". */
export function figureOf({ median, highest }: Standing, unit: string): string {
  return formatFigure(median, unit) + (median === 0 && highest > 0 ? ` (at most ${formatFigure(highest)})` : '');
}
