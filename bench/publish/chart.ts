/**
 * The chart of docs/performance.md: one bar for each case, left for worse and right for better than the best peer.
 *
 * The scale is logarithmic, so half and double are equally long. GitHub shows the file as an image, without scripts
 * or the page's styles. It paints its own background, and so stays legible where the page's theme is not the system's.
 */
import { type Finding, printable, type Report, verdictOf } from '../../src/bench/report/index.js';

const WIDTH = 880;
const TOP = 64;
const ROW = 22;
const PLOT_LEFT = 410;
const PLOT_WIDTH = 340;
/** As much as fits left of the plot. */
const TITLE_CHARACTERS_MAX = 60;
/** A longer bar is cut at 16 ×, so that it does not flatten the others. Its label has the true ratio. */
const DOUBLINGS_MAX = 4;

const STYLE = `
text { font: 12px system-ui, -apple-system, 'Segoe UI', Helvetica, Arial, sans-serif; fill: #1f2328 }
.heading { font-size: 14px; font-weight: 600 } .page { fill: #fff } .grid { stroke: #d1d9e0 } .even { stroke: #59636e }
.loss { fill: #bc4c00 } .win { fill: #0969da } .tie { fill: #818b98 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 } .page { fill: #0d1117 } .grid { stroke: #30363d } .even { stroke: #9198a1 }
  .loss { fill: #f0883e } .win { fill: #4493f8 } .tie { fill: #656c76 }
}
`;

export function renderChart(report: Report): string {
  const { headline, losses, ties, wins } = verdictOf(report);
  const byAdvantage = (findings: readonly Finding[]) => findings.toSorted((a, b) => doublingsOf(a) - doublingsOf(b));
  const findings = [losses, ties, wins].flatMap(byAdvantage);
  const reach = Math.ceil(Math.max(1, ...findings.map((finding) => Math.abs(doublingsOf(finding)))));
  const xOf = (doublings: number) => Math.round(PLOT_LEFT + ((doublings + reach) / (2 * reach)) * PLOT_WIDTH);
  const bottom = TOP + findings.length * ROW;

  const grid = Array.from({ length: 2 * reach + 1 }, (_, at) => at - reach).flatMap((doublings) => {
    const x = xOf(doublings);
    return [
      `<line class="${doublings === 0 ? 'even' : 'grid'}" x1="${x}" x2="${x}" y1="${TOP}" y2="${bottom}"/>`,
      text(x, TOP - 8, 'middle', doublings === 0 ? 'equal' : `${2 ** Math.abs(doublings)} ×`),
    ];
  });
  const bars = findings.flatMap((finding, at) => {
    const y = TOP + at * ROW;
    const [from, to] = [xOf(0), xOf(doublingsOf(finding))];
    const width = Math.max(2, Math.abs(to - from));
    return [
      text(PLOT_LEFT - 12, y + 15, 'end', shortened(finding.case.title)),
      `<rect class="${finding.outcome}" x="${Math.min(from, to)}" y="${y + 4}" width="${width}" height="14" rx="2"/>`,
      text(PLOT_LEFT + PLOT_WIDTH + 16, y + 15, 'start', finding.result),
    ];
  });
  const height = bottom + 14;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}">`,
    `<title>${escaped(headline)}</title>`,
    `<style>${STYLE}</style>`,
    `<rect class="page" width="${WIDTH}" height="${height}" rx="6"/>`,
    '<text class="heading" x="16" y="30">Henge against the best peer of each case</text>',
    text(xOf(0) - 16, 30, 'end', '← Henge is worse'),
    text(xOf(0) + 16, 30, 'start', 'Henge is better →'),
    ...grid,
    ...bars,
    '</svg>\n',
  ].join('\n');
}

/** A case without a ratio has a median of 0 on one side, and gets the longest bar unless it is a tie. */
function doublingsOf({ advantage, outcome }: Finding): number {
  if (advantage !== undefined) return Math.max(-DOUBLINGS_MAX, Math.min(DOUBLINGS_MAX, Math.log2(advantage)));
  if (outcome === 'tie') return 0;
  return outcome === 'win' ? DOUBLINGS_MAX : -DOUBLINGS_MAX;
}

function text(x: number, y: number, anchor: 'start' | 'middle' | 'end', content: string): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}">${escaped(content)}</text>`;
}

function shortened(title: string): string {
  const characters = [...title];
  return characters.length > TITLE_CHARACTERS_MAX
    ? `${characters.slice(0, TITLE_CHARACTERS_MAX - 1).join('')}…`
    : title;
}

function escaped(content: string): string {
  return printable(content).replace(/[<>&]/g, (character) => `&#${character.charCodeAt(0)};`);
}
