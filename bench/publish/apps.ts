/** The tables of the real calls and apps: a row for each, with all its figures beside those of Redis. */
import {
  type Contender,
  type Finding,
  findingsOf,
  formatFigure,
  type Report,
  standingsOf,
} from '../../src/bench/report/index.js';
import { APP_PARTS } from '../compare/apps/index.js';
import { blocks, introduced, table } from './markdown.js';
import { duelOf } from './summary.js';

/** A user's workload may have the name of a part, but the ids of its cases end differently. */
const APP_CASE = new RegExp(`^(${APP_PARTS.map(({ name }) => name).join('|')})(/[a-zA-Z]+)?/(rate|cpuPerCall|p50)$`);

const METRICS = { rate: 'throughput', cpuPerCall: 'app CPU', p50: 'p50 latency' };

export const isOfApp = ({ case: { id } }: Finding): boolean => APP_CASE.test(id);

export function renderApps(report: Report): string {
  const findings = findingsOf(report).filter(isOfApp);
  const tableOf = (isDeployed: boolean) =>
    appTable(
      report,
      findings.filter(({ case: { copies } }) => copies > 1 === isDeployed),
    );
  return introduced(
    '## Real calls and apps\n\n' +
      "These use the manual's calls and adapters. App CPU is the time in the app's process for one call or request.",
    blocks(
      introduced('### On one node', tableOf(false)),
      introduced('### Deployed, with three nodes, two copies, TLS and delay', tableOf(true)),
    ),
  );
}

function appTable(report: Report, findings: readonly Finding[]): string {
  const metrics = Object.entries(METRICS).filter(([metric]) => findings.some((one) => one.case.metric === metric));
  const peers = report.contenders.filter(
    ({ id, isHenge, isBaseline }) => !isHenge && !isBaseline && findings.some((one) => id in one.case.rounds),
  );
  if (peers.length > 1) {
    const those = (metric: string): Finding[] => findings.filter((one) => one.case.metric === metric);
    return blocks(
      "A peer's cell has its figure with the best of the measured clients, and Henge's result against it.",
      ...metrics.map(([metric, title]) => sideBySide(report, those(metric), { title, peers })),
    );
  }
  const rows = [...new Set(findings.map((one) => one.case.workload))].map((workload) => {
    const own = findings.filter((one) => one.case.workload === workload);
    const floors = own.flatMap(({ case: measured }) =>
      standingsOf(report, measured)
        .filter(({ contender }) => contender.isBaseline)
        .map(({ value }) => formatFigure(value, measured.unit)),
    );
    return {
      label: labelOf(own[0]?.case.title ?? ''),
      cells: metrics.map(([metric]) => cellOf(own.find((one) => one.case.metric === metric))),
      floor: floors.join('; '),
    };
  });
  const hasFloor = rows.some(({ floor }) => floor !== '');
  const peer = findings[0]?.peer?.contender.name;
  return table(
    [peer ? `against ${peer}` : 'case', ...metrics.map(([, title]) => title), ...(hasFloor ? ['in memory'] : [])],
    rows.map(({ label, cells, floor }) => [label, ...cells, ...(hasFloor ? [floor] : [])]),
  );
}

/** One metric, with a column for each server. */
function sideBySide(
  report: Report,
  findings: readonly Finding[],
  { title, peers }: { readonly title: string; readonly peers: readonly Contender[] },
): string {
  const servers = [...new Set(peers.map(({ server }) => server))];
  const rows = findings.map((finding) => [
    labelOf(finding.case.title),
    formatFigure(finding.henge.value, finding.case.unit),
    ...servers.map((server) => {
      const clients = peers.filter((one) => one.server === server);
      const duel = duelOf(report, finding, clients);
      if (duel?.peer === undefined) return '';
      const client = clients.length > 1 ? ` (${duel.peer.contender.client})` : '';
      return `${formatFigure(duel.peer.value, finding.case.unit)}${client}: ${duel.result}`;
    }),
  ]);
  return table([title, 'Henge', ...servers.map((server) => `against ${server}`)], rows);
}

const labelOf = (title: string): string => title.replace(/(, deployed)?: .*$/, '');

function cellOf(finding: Finding | undefined): string {
  if (finding === undefined) return '';
  const { case: measured, henge, peer, result } = finding;
  if (peer === undefined) return formatFigure(henge.value, measured.unit);
  return `${formatFigure(henge.value)} against ${formatFigure(peer.value, measured.unit)}: ${result}`;
}
