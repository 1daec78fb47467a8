/** The charts of the last minutes, up to an hour. Each value holds for one span of time. */
import { Plot } from '../../../charts/browser/plot.ts';
import { hitPercent, percentile, rateOf } from './spans.ts';
import { $, fill, timeOfDay } from './write.ts';

const SECONDS_MIN = 120;

/** By the id of their element. */
const CURVES = {
  hits: { name: 'hit ratio', unit: '%', covers: [0, 100], read: hitPercent },
  evictions: { name: 'evicted', unit: '/s', look: 1, read: (span) => rateOf(span, 'evictions') },
  throughput: { name: 'operations', unit: '/s', read: (span) => rateOf(span, 'operations') },
  slowness: { name: 'p99', unit: 'µs', read: (span) => percentile(span, 0.99) },
  refusals: { name: 'refused', unit: '/s', read: (span) => rateOf(span, 'refused') },
};

const plots = new Map();

export function drawCurves(spans) {
  const endS = (spans.at(-1)?.toMs ?? Date.now()) / 1_000;
  const x = { label: '', unit: 'clock', covers: [endS - SECONDS_MIN, endS] };
  const estimated = spans.findLast(({ coverage }) => coverage < 1);
  const note = estimated && `Estimated until ${timeOfDay(estimated.toMs)}: some nodes' figures are missing.`;
  for (const [id, { name, unit, covers, look = 0, read }] of Object.entries(CURVES)) {
    const ends = spans.map((span) => [span.toMs / 1_000, read(span)]);
    const points = spans.length === 0 ? [] : [[spans[0].fromMs / 1_000, ends[0][1]], ...ends];
    const chart = { x, y: { label: '', unit, covers }, lines: [{ name, look, points }], shape: 'area' };
    if (plots.has(id)) plots.get(id).update(chart);
    else plots.set(id, new Plot($(id), chart));
    fill(`${id}-note`, note ?? '');
  }
}
