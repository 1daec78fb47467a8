/** The README's figures: a few cases against one Redis and against Redis Cluster, and the worst published loss. */
import { type Finding, printable, type Report, verdictOf } from '../../src/bench/report/index.js';
import { MERGED } from '../merge.js';
import { type Duel, duelsOf, figureOf, titleOf } from './duels.js';
import { blocks, plain, table } from './markdown.js';
import { publishedIn } from './page.js';
import { HEADLINES } from './topics.js';

const isMerged = ({ notes = [] }: Report): boolean => notes.some((note) => note.startsWith(MERGED));

export function renderSummary(report: Report): string {
  const findings = publishedIn(report);
  const shown = HEADLINES.flatMap((id) => findings.filter((one) => one.case.id === id));
  const worst = verdictOf(report).losses.find((loss) => findings.some((one) => one.case === loss.case));
  const rowOf = ({ case: measured, henge }: Finding): string[] => {
    const duels = duelsOf(report, measured).filter(({ peer }) => peer.contender.id.split('/')[0] === 'redis');
    return [
      `${measured === worst?.case ? "Henge's worst loss is " : ''}${titleOf(measured)}`,
      figureOf(henge, measured.unit),
      cellOf(duels.filter(({ peer }) => peer.contender.nodes === 1)),
      cellOf(duels.filter(({ peer }) => peer.contender.nodes > 1)),
    ];
  };
  const rows = [...shown.filter((one) => one.case !== worst?.case), ...(worst ? [worst] : [])];
  const { cpu, cores } = report.machine;
  return blocks(
    table(['case', 'Henge', 'one Redis', 'Redis Cluster'], rows.map(rowOf)),
    `Measured by \`${printable(report.command).replaceAll('`', "'")}\` on ${cores} cores of ${plain(cpu)}` +
      `${isMerged(report) ? ', with some parts from a later run' : ''}.`,
  );
}

/** The first set-up gives the figure. Another one follows with what it adds to the name, such as "with WAIT 1". */
function cellOf(duels: readonly Duel[]): string {
  const figures = duels.map(({ case: { unit }, peer, outcome }, at) => {
    const setUp = at === 0 ? '' : (/ with .*/.exec(peer.contender.server)?.[0] ?? '');
    return figureOf(peer, unit) + setUp + (outcome === 'win' || outcome === 'loss' ? '' : ', no clear difference');
  });
  return figures.join('; ') || 'not measured';
}
