/** What clients saw during a join or a kill. The contenders of one event stand side by side, on the same scales. */
import { type Chart, quantity, type Scale } from '../../charts/chart.js';
import type { Report, Sample, Timeline } from '../report/index.js';
import { lookOf, named, numbers, plot, type Section, table } from './figure.js';
import { grouped, html, type Markup } from './markup.js';

const TITLES = new Map([
  ['join', 'A node joins'],
  ['join-large', 'A node joins 2 million items'],
  ['kill', 'A node is killed'],
  ['partition', 'A node is cut off'],
  ['silence', 'A node falls silent'],
  ['slow', 'A node turns slow'],
]);

const LEAD =
  'A lost write was acknowledged and was gone afterwards. All sides share their scales; latency is logarithmic.';

interface Reading {
  readonly y: Scale;
  /** Null: the interval has no such value. */
  read(sample: Sample): number | null;
}

const P99: Reading = { y: { label: 'p99 latency', unit: 'ms', isLog: true }, read: ({ p99Ms }) => p99Ms || null };
const CALLS: Reading = { y: { label: 'calls', unit: '' }, read: ({ calls }) => calls };
const FAILED: Reading = { y: { label: 'failed calls', unit: '' }, read: ({ failed }) => failed };

export function timelineSections(report: Report): Section[] {
  return [...grouped(report.timelines, ({ event }) => event)].map(([event, timelines]) => ({
    title: TITLES.get(event) ?? `Timeline: ${event}`,
    lead: LEAD,
    body: html`<div class="cards">${timelines.map((timeline) => card(report, timeline, timelines))}</div>`,
  }));
}

function card(report: Report, timeline: Timeline, beside: readonly Timeline[]): Markup {
  const { contender, label, samples, marks } = timeline;
  const look = lookOf(report, contender);
  const all = beside.flatMap((other) => other.samples);
  const x = { label: '', unit: 's', covers: [0, rangeOf(all.map(({ atMs }) => atMs / 1_000))[1]] } as const;
  const chart = ({ y, read }: Reading, shape: Chart['shape']) => {
    const points = samples.map((sample) => [sample.atMs / 1_000, read(sample)] as const);
    return plot(`${look.name}: ${y.label}`, {
      x,
      y: { ...y, covers: rangeOf(all.flatMap((sample) => read(sample) ?? [])) },
      lines: [{ name: y.label, look: look.look, dashes: 0, points }],
      marks: marks.map((mark) => ({ x: mark.atMs / 1_000, label: y === P99.y ? mark.label : '' })),
      shape,
    });
  };
  const charts = [chart(P99, 'line'), chart(CALLS, 'area'), all.some(({ failed }) => failed) && chart(FAILED, 'area')];
  const events = marks.map((mark) => `${quantity(mark.atMs / 1_000, 's')}: ${mark.label}`).join(' · ');
  return html`<figure class="card timeline">
    <figcaption><h3>${named(look)}${label !== undefined && `, ${label}`}</h3></figcaption>
    ${totals(timeline)}${samples.length > 0 && charts}<p>${events}</p>
    ${samples.length > 0 && numbers(samplesOf(timeline))}</figure>`;
}

const rangeOf = (values: readonly number[]): [number, number] =>
  values.length === 0 ? [1, 1] : [values.reduce((a, b) => Math.min(a, b)), values.reduce((a, b) => Math.max(a, b))];

function totals({ failedReads, failedWrites, lostWrites, quietP99Ms, changeP99Ms }: Timeline): Markup {
  const count = (name: string, value: number) =>
    html`<div><dt>${name}</dt><dd class="${value > 0 && 'loss'}">${quantity(value, '')}</dd></div>`;
  const factor = quietP99Ms > 0 && html` <small>${quantity(changeP99Ms / quietP99Ms, '×')}</small>`;
  return html`<dl class="totals">
    ${count('failed reads', failedReads)}${count('failed writes', failedWrites)}${count('lost writes', lostWrites)}
    <div><dt>p99, quiet</dt><dd>${quantity(quietP99Ms, 'ms')}</dd></div>
    <div><dt>p99, change</dt><dd>${quantity(changeP99Ms, 'ms')}${factor}</dd></div></dl>`;
}

function samplesOf({ samples }: Timeline): Markup {
  const rows = samples.map(({ atMs, calls, failed, p50Ms, p99Ms }) => [
    `${(atMs / 1_000).toFixed(2)} s`,
    ...[calls, failed].map((value) => quantity(value, '')),
    ...[p50Ms, p99Ms].map((value) => quantity(value || Number.NaN, 'ms')),
  ]);
  return table(['time', 'calls', 'failed', 'p50', 'p99'], rows);
}
