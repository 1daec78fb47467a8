/** The README's figures: a few cases against one Redis and against a cluster, and the worst published loss. */
import { type Finding, printable, type Report, verdictOf } from '../../src/bench/report/index.js';
import { MERGED } from '../merge.js';
import { type Duel, duelsOf, figureOf, titleOf } from './duels.js';
import { blocks, plain, table } from './markdown.js';
import { publishedIn } from './page.js';
import { HEADLINES } from './topics.js';

const REMARKS: Readonly<Record<Finding['outcome'], string>> = {
  win: '',
  loss: '',
  tie: ' (no difference)',
  inconclusive: ' (inconclusive)',
  unjudged: ' (not judged)',
};

const isMerged = ({ notes = [] }: Report): boolean => notes.some((note) => note.startsWith(MERGED));

export function renderSummary(report: Report): string {
  const findings = publishedIn(report);
  const shown = HEADLINES.flatMap((id) => findings.filter((one) => one.case.id === id));
  const worst = verdictOf(report).losses.find((loss) => findings.some((one) => one.case === loss.case));
  const rowOf = ({ case: measured, henge }: Finding): string[] => {
    const duels = duelsOf(report, measured).filter(({ peer }) => /^(redis|valkey)\b/.test(peer.contender.id));
    return [
      titleOf(measured) + (measured === worst?.case ? " (Henge's worst loss)" : ''),
      figureOf(henge, measured.unit),
      cellOf(duels.filter(({ peer }) => peer.contender.nodes === 1)),
      cellOf(duels.filter(({ peer }) => peer.contender.nodes > 1)),
    ];
  };
  const rows = [...shown.filter((one) => one.case !== worst?.case), ...(worst ? [worst] : [])];
  const { cpu, cores } = report.machine;
  return blocks(
    table(['case', 'Henge', 'one Redis', 'Redis or Valkey Cluster'], rows.map(rowOf)),
    `Measured by \`${printable(report.command).replaceAll('`', "'")}\` on ${cores} cores of ${plain(cpu)}` +
      `${isMerged(report) ? ', with some parts from a later run' : ''}.`,
  );
}

/** The best server gives the figure. Special set-ups follow with their words, such as "with WAIT 1". */
function cellOf(duels: readonly Duel[]): string {
  const setUpOf = ({ peer }: Duel): string => / with (?!a replica).*/.exec(peer.contender.server)?.[0] ?? '';
  const rankOf = ({ peer, case: { better } }: Duel) => (better === 'lower' ? peer.value : -peer.value);
  const best = duels.filter((duel) => setUpOf(duel) === '').sort((a, b) => rankOf(a) - rankOf(b));
  const figures = [...best.slice(0, 1), ...duels.filter(setUpOf)].map((duel) => {
    return figureOf(duel.peer, duel.case.unit) + setUpOf(duel) + REMARKS[duel.outcome];
  });
  return figures.join('; ') || 'not measured';
}
