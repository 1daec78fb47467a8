/** Draws a chart with uPlot. It fills its element, follows its size and the color scheme, and shows values on hover. */
import uPlot from 'uplot';
import { type Chart, colorOf, dashesOf, type Line, type Scale, tickOn, titleOf, valueOn } from '../chart.js';
import { onThemeChange, resolved } from './theme.js';
import { Tip } from './tip.js';

const FONT_PX = 11;
/** Whole minutes, whose labels are short. */
const CLOCK_STEPS_S = [60, 120, 300, 600, 1_800, 3_600, 21_600, 86_400];
const fontOf = (pixels: number): string => `${pixels}px system-ui, sans-serif`;

export class Plot {
  readonly #plot: uPlot;
  readonly #tip: Tip;
  #chart: Chart;

  constructor(frame: HTMLElement, chart: Chart) {
    this.#chart = chart;
    frame.classList.add('plot');
    this.#tip = new Tip(frame);
    const size = () => ({ width: frame.clientWidth, height: frame.clientHeight });
    this.#plot = new uPlot({ ...size(), ...this.#options() }, dataOf(chart), frame);
    new ResizeObserver(() => this.#plot.setSize(size())).observe(frame);
    onThemeChange(() => this.#plot.redraw());
  }

  /** Shows other points, marks and ranges. The lines, their looks and the units must stay the same. */
  update(chart: Chart): void {
    this.#chart = chart;
    this.#plot.setData(dataOf(chart));
  }

  #options(): Omit<uPlot.Options, 'width' | 'height'> {
    const { x, y, lines, shape, marks = [] } = this.#chart;
    return {
      padding: [marks.length > 0 ? 20 : 10, 20, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false }, dataIdx: nearestPoint, points: { size: 8 } },
      scales: {
        x: {
          time: x.unit === 'clock',
          distr: x.isLog ? 3 : 1,
          range: (_, min, max) => xRange(this.#chart.x, min, max),
        },
        y: { distr: y.isLog ? 3 : 1, range: (_, min, max) => yRange(this.#chart.y, min, max) },
      },
      axes: [
        { ...axisOf(x), size: 26, space: 56, grid: { show: false } },
        { ...axisOf(y), size: (_, values) => widthOfTicks(y, values), space: 30, ticks: { show: false } },
      ],
      series: [{}, ...lines.map((line) => seriesOf(line, shape))],
      hooks: { setCursor: [(plot) => this.#showValues(plot)], draw: [(plot) => drawMarks(plot, this.#chart)] },
    };
  }

  #showValues(plot: uPlot): void {
    const { idx, left = -1, top = -1 } = plot.cursor;
    const at = idx === null || idx === undefined || left < 0 ? undefined : plot.data[0][idx];
    if (at === undefined) {
      this.#tip.hide();
      return;
    }
    const { x, y, lines } = this.#chart;
    const rows = lines.map(({ name, look }, line) => {
      const own = nearestPoint(plot, line + 1, idx ?? 0);
      const [ownX = at, value] = [plot.data[0][own], plot.data[line + 1]?.[own]];
      const place = valueOn(x, ownX) === valueOn(x, at) ? '' : ` at ${valueOn(x, ownX)}`;
      return { name, look, value: typeof value === 'number' ? valueOn(y, value) + place : '–' };
    });
    this.#tip.show({ x: plot.over.offsetLeft + left, y: plot.over.offsetTop + top }, valueOn(x, at), rows);
  }
}

/** Puts all lines on one list of x. A line is undefined where only others have a point, and null in its gaps. */
function dataOf({ x, y, lines }: Chart): uPlot.AlignedData {
  const fits = (scale: Scale, value: number | null) =>
    value !== null && Number.isFinite(value) && (!scale.isLog || value > 0);
  const xs = [...new Set(lines.flatMap(({ points }) => points.map(([at]) => at)))]
    .filter((at) => fits(x, at))
    .sort((a, b) => a - b);
  const columns = lines.map(({ points }) => {
    const values = new Map(points.map(([at, value]) => [at, fits(y, value) ? value : null]));
    return xs.map((at) => values.get(at));
  });
  return [xs, ...columns];
}

/** The index of a line's own point that is nearest to the x with this index. */
function nearestPoint({ data }: uPlot, series: number, index: number): number {
  const [xs, values = []] = [data[0], data[series]];
  let [before, after] = [index, index];
  while (before >= 0 && values[before] === undefined) before--;
  while (after < values.length && values[after] === undefined) after++;
  const distance = (other: number) => Math.abs((xs[other] ?? Number.POSITIVE_INFINITY) - (xs[index] ?? 0));
  return distance(after) < distance(before) ? after : Math.max(0, before);
}

function xRange({ covers, isLog }: Scale, min: number | null, max: number | null): uPlot.Range.MinMax {
  const from = Math.min(min ?? covers?.[0] ?? 1, covers?.[0] ?? Number.POSITIVE_INFINITY);
  const to = Math.max(max ?? from, covers?.[1] ?? from);
  if (from < to) return [from, to];
  return isLog ? [from / 2, to * 2] : [from - 1, to + 1];
}

/** A linear axis includes zero, so that a small difference looks small. */
function yRange({ covers, isLog, unit }: Scale, min: number | null, max: number | null): uPlot.Range.MinMax {
  const top = Math.max(max ?? 0, covers?.[1] ?? 0) || 1;
  if (isLog) return uPlot.rangeLog(Math.min(min ?? top, covers?.[0] ?? top), top, 10, false);
  const bottom = Math.min(0, min ?? 0);
  const [, rounded] = uPlot.rangeNum(bottom, top, 0.1, true);
  return [bottom, unit === '%' && top <= 100 ? Math.min(100, rounded ?? 100) : rounded];
}

function axisOf(scale: Scale): uPlot.Axis {
  const [title, { ticks }] = [titleOf(scale), scale];
  const line = { stroke: () => resolved('var(--line)'), width: 1 };
  return {
    stroke: () => resolved('var(--faint)'),
    font: fontOf(FONT_PX),
    gap: 6,
    grid: line,
    ticks: { ...line, size: 4 },
    values: (_, splits) => splits.map((value) => (value === null ? '' : tickOn(scale, value))),
    ...(scale.unit === 'clock' && { incrs: CLOCK_STEPS_S }),
    ...(title !== '' && { label: title, labelFont: fontOf(FONT_PX), labelSize: 18 }),
    ...(scale.isLog && { splits: (_, __, min, max) => logTicks(min, max), filter: thinned }),
    ...(ticks && { splits: () => ticks.map(([value]) => value), filter: thinned }),
  };
}

/** Leaves out the labels that would touch the one before them. */
function thinned(plot: uPlot, splits: number[], axis: number): (number | null)[] {
  const [scale, room] = axis === 0 ? ['x', 44] : ['y', 16];
  let last = Number.NEGATIVE_INFINITY;
  return splits.map((value) => {
    const at = plot.valToPos(value, scale);
    if (Math.abs(at - last) < room) return null;
    last = at;
    return value;
  });
}

/** Powers of ten, and 2 and 5 times each if the range is narrow. */
function logTicks(min: number, max: number): number[] {
  const factors = max / min > 100 ? [1] : [1, 2, 5];
  const ticks: number[] = [];
  for (let power = Math.floor(Math.log10(min)); 10 ** power <= max * 1.001; power++) {
    ticks.push(...factors.map((factor) => factor * 10 ** power));
  }
  return ticks.filter((tick) => tick >= min * 0.999 && tick <= max * 1.001);
}

/** An axis with a title has room for `100 ms` at least, so that a report's charts line up above each other. */
const widthOfTicks = ({ label }: Scale, values: string[] | null): number =>
  12 + FONT_PX * 0.62 * Math.max(label === '' ? 2 : 6, ...(values ?? []).map(({ length }) => length));

function seriesOf(line: Line, shape: Chart['shape']): uPlot.Series {
  const { look } = line;
  const stroke = () => resolved(colorOf(look));
  const steps = uPlot.paths.stepped?.({ align: -1 });
  if (shape === 'area' && steps) {
    const fill = () => stroke().replace('rgb(', 'rgba(').replace(')', ', 0.16)');
    return { stroke, fill, width: 1.5, paths: steps, points: { show: false } };
  }
  const dash = dashesOf(line).map((length) => length * devicePixelRatio);
  return { stroke, dash, width: look === 0 ? 2.5 : 1.75, points: { show: shape === 'points', size: 6, fill: stroke } };
}

function drawMarks(plot: uPlot, { marks = [] }: Chart): void {
  const { ctx, bbox } = plot;
  const pixel = devicePixelRatio;
  ctx.save();
  Object.assign(ctx, { font: fontOf(FONT_PX * pixel), textAlign: 'left', textBaseline: 'bottom', lineWidth: pixel });
  ctx.strokeStyle = ctx.fillStyle = resolved('var(--faint)');
  ctx.setLineDash([3 * pixel, 3 * pixel]);
  let freeFrom = 0;
  for (const { x, label } of marks) {
    const at = Math.round(plot.valToPos(x, 'x', true));
    if (at < bbox.left || at > bbox.left + bbox.width) continue;
    ctx.beginPath();
    ctx.moveTo(at, bbox.top - 3 * pixel);
    ctx.lineTo(at, bbox.top + bbox.height);
    ctx.stroke();
    const { width } = ctx.measureText(label);
    // A label that would cover the one before it ends at its line instead, or is left out.
    const start = [at - width / 2, at - width, at].find((left) => left >= freeFrom && left + width <= ctx.canvas.width);
    if (start === undefined) continue;
    ctx.fillText(label, start, bbox.top - 5 * pixel);
    freeFrom = start + width + 8 * pixel;
  }
  ctx.restore();
}
