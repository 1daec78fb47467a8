/**
 * The main chart of docs/reference/performance.md: each case's ratio to the best peer as a dot, and its interval as a
 * line. The scale is logarithmic, so half and double are equally far from the middle.
 */
import { type Finding, type Report, verdictOf } from '../../src/bench/report/index.js';
import { dot, heading, line, shortened, svg, text } from './svg.js';

const TOP = 64;
const ROW = 20;
const PLOT_LEFT = 400;
const PLOT_WIDTH = 320;
/** The scale ends at 16 ×, so that one case does not flatten the others. Its label has the true ratio. */
const DOUBLINGS_MAX = 4;

export function renderChart(report: Report): string {
  const { headline, losses, ties, inconclusive, wins } = verdictOf(report);
  const byAdvantage = (findings: readonly Finding[]) => findings.toSorted((a, b) => doublingsOf(a) - doublingsOf(b));
  const findings = [losses, ties, inconclusive, wins].flatMap(byAdvantage);
  const reach = Math.ceil(Math.max(1, ...findings.map((finding) => Math.abs(doublingsOf(finding)))));
  const xOf = (doublings: number) => Math.round(PLOT_LEFT + (within(reach, doublings) / reach + 1) * (PLOT_WIDTH / 2));
  const bottom = TOP + findings.length * ROW;

  const grid = Array.from({ length: 2 * reach + 1 }, (_, at) => at - reach).flatMap((doublings) => {
    const x = xOf(doublings);
    return [
      line(doublings === 0 ? 'even' : 'grid', [x, TOP], [x, bottom]),
      text([x, TOP - 8], 'middle', doublings === 0 ? 'equal' : `${2 ** Math.abs(doublings)} ×`),
    ];
  });
  const rows = findings.flatMap((finding, at) => {
    const y = TOP + (at + 0.5) * ROW;
    const { interval } = finding;
    const whisker = interval && line('mark', [xOf(Math.log2(interval.low)), y], [xOf(Math.log2(interval.high)), y]);
    return [
      text([PLOT_LEFT - 12, y + 4], 'end', shortened(finding.case.title)),
      `<g class="${finding.outcome}">${whisker ?? ''}${dot('mark', [xOf(doublingsOf(finding)), y], 4)}</g>`,
      text([PLOT_LEFT + PLOT_WIDTH + 16, y + 4], 'start', finding.result),
    ];
  });
  return svg(headline, bottom + 14, [
    heading([16, 30], 'Henge against the best peer, with 99 % intervals'),
    text([xOf(0) - 16, 30], 'end', '← Henge is worse'),
    text([xOf(0) + 16, 30], 'start', 'Henge is better →'),
    ...grid,
    ...rows,
  ]);
}

/** A case without a ratio has a median of 0. Unless both have, it stands at the end of the scale. */
function doublingsOf({ advantage, henge, peer = henge, case: { better } }: Finding): number {
  if (advantage !== undefined) return within(DOUBLINGS_MAX, Math.log2(advantage));
  return Math.sign(henge.value - peer.value) * (better === 'higher' ? DOUBLINGS_MAX : -DOUBLINGS_MAX);
}

const within = (reach: number, value: number): number => Math.max(-reach, Math.min(reach, value));
