/** Henge against each server of a case, for the cells of a table. */
import {
  type Case,
  type Finding,
  findingsOf,
  formatFigure,
  type Report,
  type Standing,
  standingsOf,
} from '../../src/bench/report/index.js';

export type Duel = Finding & { readonly peer: Standing };

/** One for each server, which has its best client. */
export function duelsOf(report: Report, measured: Case): Duel[] {
  const sides = standingsOf(report, measured).map(({ contender }) => contender);
  const henge = sides.filter(({ isHenge }) => isHenge).slice(0, 1);
  const peers = sides.filter(({ isHenge, isBaseline }) => !isHenge && !isBaseline);
  // The other cases of its workload tell whether calls failed, which voids a win.
  const cases = report.cases.filter(({ workload }) => workload === measured.workload);
  return [...new Set(peers.map(({ server }) => server))].flatMap((server) => {
    const contenders = [...henge, ...peers.filter((peer) => peer.server === server)];
    return findingsOf({ ...report, cases, contenders }).filter(
      (one): one is Duel => one.case === measured && one.peer !== undefined,
    );
  });
}

/** A median of 0 must not read as "never". */
export function figureOf({ value, highest }: Standing, unit: string): string {
  return formatFigure(value, unit) + (value === 0 && highest > 0 ? ` (at most ${formatFigure(highest)})` : '');
}

/** The text around a table says which cases are deployed. */
export const titleOf = ({ title }: Case): string =>
  title.replace(', deployed:', ':').replace(/\b(calls|requests) per second$/, 'throughput');
