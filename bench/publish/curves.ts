/** The curves of docs/reference/performance.md: one SVG file for each kind, with a panel for each curve. */
import { lookOf } from '../../src/bench/html/figure.js';
import type { Axis, Curve, Report } from '../../src/bench/report/index.js';
import { dot, heading, LOOKS, line, type Place, shortened, svg, text, WIDTH } from './svg.js';

export const CURVE_CHARTS = [
  {
    kind: 'load',
    file: 'performance-load.svg',
    title: 'Latency under rising load',
    lead:
      'Each server has its fastest client. A point is one short round at the throughput that was reached, so a line\n' +
      'turns back where its side cannot keep up.',
  },
  { kind: 'hitRatio', file: 'performance-hits.svg', title: 'Hit ratio against memory', lead: 'Higher is better.' },
] as const;

const PANEL_HEIGHT = 280;
/** Room around a plot for the title, the ticks and the legend. */
const MARGIN = { left: 56, right: 28, top: 54, bottom: 82 };
const COMPACT = new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 });

/** The curves of a kind that have something to draw. */
export function curvesOf({ curves }: Report, kind: Curve['kind']): Curve[] {
  return curves.filter((curve) => curve.kind === kind && pointsOf(curve).length > 0);
}

export function renderCurves(report: Report, kind: Curve['kind']): string {
  const curves = curvesOf(report, kind);
  const columns = curves.length > 1 ? 2 : 1;
  const width = WIDTH / columns;
  const panels = curves.map((curve, at) => {
    const corner = `${(at % columns) * width} ${Math.floor(at / columns) * PANEL_HEIGHT}`;
    return `<g transform="translate(${corner})">\n${panel(report, curve, width).join('\n')}\n</g>`;
  });
  const height = Math.max(1, Math.ceil(curves.length / columns)) * PANEL_HEIGHT;
  return svg(curves.map(({ title }) => title).join('; '), height, panels);
}

function panel(report: Report, curve: Curve, width: number): string[] {
  const [left, right, top, bottom] = [MARGIN.left, width - MARGIN.right, MARGIN.top, PANEL_HEIGHT - MARGIN.bottom];
  const all = pointsOf(curve);
  const x = scaleOf(
    curve.x,
    all.map(([at]) => at),
    [left, right],
  );
  const y = scaleOf(
    curve.y,
    all.map(([, value]) => value),
    [bottom, top],
  );
  const lines = curve.series.flatMap(({ contender, label, points }, at) => {
    const { name, look } = lookOf(report, contender);
    const kind = `mark look-${look % LOOKS}`;
    const stroke = (places: readonly Place[]) => `<polyline class="${kind}" points="${places.join(' ')}"/>`;
    const places = points.filter((point) => all.includes(point)).map(([a, b]): Place => [x.place(a), y.place(b)]);
    const [keyX, keyY] = [16 + (at % 2) * (width / 2 - 24), bottom + 50 + Math.floor(at / 2) * 16];
    // The table of cases names the clients, for which a panel has no room.
    const key = [name.replace(/ \(.*\)$/, ''), label].filter(Boolean).join(', ');
    return [
      stroke(places),
      ...places.map((place) => dot(kind, place, 2)),
      stroke([
        [keyX, keyY],
        [keyX + 26, keyY],
      ]),
      text([keyX + 32, keyY + 4], 'start', key),
    ];
  });
  return [
    heading([16, 24], shortened(curve.title)),
    text([16, 42], 'start', `${curve.y.label}, ${curve.y.unit}`),
    text([right, bottom + 32], 'end', `${curve.x.label}, ${curve.x.unit}`),
    ...y.ticks.flatMap((tick) => [
      line('grid', [left, y.place(tick)], [right, y.place(tick)]),
      text([left - 8, y.place(tick) + 4], 'end', COMPACT.format(tick)),
    ]),
    ...x.ticks.map((tick) => text([x.place(tick), bottom + 16], 'middle', COMPACT.format(tick))),
    ...lines,
  ];
}

/** A logarithmic axis has no place for 0. */
function pointsOf({ x, y, series }: Curve): Place[] {
  const fits = ({ scale }: Axis, value: number) => scale !== 'log' || value > 0;
  return series.flatMap(({ points }) => points.filter(([at, value]) => fits(x, at) && fits(y, value)));
}

/** Round ticks that cover the values: powers of ten, or about five steps of 1, 2 or 5. */
function scaleOf({ scale }: Axis, values: readonly number[], [from, to]: readonly [number, number]) {
  const isLog = scale === 'log';
  const along = (value: number) => (isLog ? Math.log10(value) : value);
  const [least, most] = [along(Math.min(...values)), along(Math.max(...values))];
  const rough = (most - least || 1) / 5;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = isLog ? 1 : power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10);
  const first = Math.floor(least / step);
  const steps = Math.max(1, Math.ceil(most / step) - first);
  return {
    ticks: Array.from({ length: steps + 1 }, (_, at) => (isLog ? 10 ** (first + at) : (first + at) * step)),
    place: (value: number) => Math.round(from + ((along(value) / step - first) / steps) * (to - from)),
  };
}
