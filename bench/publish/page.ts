/** The generated blocks of docs/reference/performance.md. The page itself has the method. */
import {
  type Finding,
  findingsOf,
  formatMachine,
  idleWarningOf,
  type Report,
  verdictOf,
} from '../../src/bench/report/index.js';
import { otherBuildsIn } from '../merge.js';
import { type Duel, duelsOf, figureOf, titleOf } from './duels.js';
import { blocks, bullets, introduced, plain, table } from './markdown.js';
import { TOPICS } from './topics.js';

/** The notes that tell of something wrong with this run, and not of the method. */
const TROUBLE = /NOT equal|dropped out|broke a guarantee|is older than|was repeated/;

/** Returns the text of each block, by its name. */
export function renderBlocks(report: Report): Record<string, string> {
  const findings = publishedIn(report);
  const tables = Object.entries(TOPICS).map(([name, ids]) => {
    const rows = ids.flatMap((id) => findings.filter((one) => one.case.id === id));
    return [name, rows.length === 0 ? 'This run did not measure these cases.' : duelTable(report, rows)];
  });
  return { verdict: verdict(report, findings), ...Object.fromEntries(tables), run: run(report, findings) };
}

/** A throughput is published only if the core under test was full. */
export function publishedIn(report: Report): Finding[] {
  const ids = Object.values(TOPICS).flat();
  return findingsOf(report).filter((one) => ids.includes(one.case.id) && idleWarningOf(one) === undefined);
}

function verdict(report: Report, findings: readonly Finding[]): string {
  const { headline } = verdictOf({ ...report, cases: findings.map((one) => one.case) });
  return `**${plain(headline)}**`;
}

function duelTable(report: Report, findings: readonly Finding[]): string {
  const rows = findings.map((finding) => ({ finding, duels: duelsOf(report, finding.case) }));
  const servers = [...new Set(rows.flatMap(({ duels }) => duels.map(({ peer }) => peer.contender.server)))];
  return table(
    ['case', 'Henge', ...servers],
    rows.map(({ finding: { case: measured, henge }, duels }) => [
      titleOf(measured),
      figureOf(henge, measured.unit) + busyOf(measured.busy?.[henge.contender.id]),
      ...servers.map((server) => cellOf(duels.find(({ peer }) => peer.contender.server === server))),
    ]),
  );
}

function cellOf(duel: Duel | undefined): string {
  if (duel === undefined) return '';
  const { case: measured, peer, standings, result } = duel;
  const client = standings.length > 2 ? ` (${peer.contender.client})` : '';
  return `${figureOf(peer, measured.unit)}${busyOf(measured.busy?.[peer.contender.id])}${client}: ${result}`;
}

const busyOf = (share?: number): string => (share === undefined ? '' : ` at ${Math.round(100 * share)} %`);

function run(report: Report, published: readonly Finding[]): string {
  const { losses, warnings } = verdictOf(report);
  const unpublished = losses.filter((loss) => !published.some((one) => one.case === loss.case));
  // A build's commit follows its version in brackets, and means nothing to a reader.
  const versions = Object.entries(report.versions).map(([name, told]) => `${name} ${told.replace(/ \(.*\)$/, '')}`);
  const troubles = (report.notes ?? []).filter((note) => TROUBLE.test(note));
  return blocks(
    plain(`The run is of ${report.at.slice(0, 10)}, on ${formatMachine(report.machine)}, with ${versions.join(', ')}.`),
    introduced(
      'Among the cases that it measured beside those above, Henge loses these:',
      bullets(unpublished.map(({ case: measured, text }) => `${titleOf(measured)}: ${text.split('; paired')[0]}`)),
    ),
    introduced('The run had these warnings:', bullets([...otherBuildsIn(report), ...warnings, ...troubles])),
  );
}
