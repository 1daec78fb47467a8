/** The report of /v1/usage: misses by cause, memory by group and quota, the hit ratio by memory, and findings. */
import { Plot } from '../../../charts/browser/plot.ts';
import { colorOf } from '../../../charts/chart.ts';
import { bytes, count, duration, percent, quotaLimitText } from '../../../formats/wording.js';
import { $, element, fill, fillList, short } from './write.ts';

const CAUSES = {
  absent: { look: 8, title: 'not known to have been stored' },
  expired: { look: 2, title: 'its TTL had ended' },
  evicted: { look: 1, title: 'removed to make room' },
  deleted: { look: 3, title: 'removed by a client' },
  invalidated: { look: 4, title: 'ended by an invalidation' },
  unusable: { look: 5, title: 'the app could not decode the value, or it failed validation' },
};
const FACTORS = [
  [0.25, '¼ ×'],
  [0.5, '½ ×'],
  [1, 'today'],
  [2, '2 ×'],
  [4, '4 ×'],
];

const cell = (className, ...content) => element('td', { className }, content);
const styleOf = (cause) => `color: ${colorOf(CAUSES[cause].look)}`;
const shareText = (share) => (share === null ? '–' : `${Math.round(100 * share)} %`);

let plot;

export function drawUsage(report) {
  const { total, groups, estimated, windowMs, findings, incomplete, quotas, tombstones } = report;
  const marks = { items: estimated.items ? '~' : '', reads: estimated.reads ? '~' : '' };
  const reads = total.reads > 0 ? `${short(total.reads)} reads in the last ${duration(windowMs)}` : 'no reads';
  const facts = [`${marks.items}${bytes(total.bytes)} in one copy`, reads];
  if (tombstones?.count) facts.push(`${short(tombstones.count)} tombstones in ${bytes(tombstones.memoryBytes)}`);
  if (marks.items || marks.reads) facts.push('~ estimated');
  fill('usage-summary', facts.join(' · '));
  fill('groups', ...groups.map((group) => rowOf(group, total, marks)));
  $('quota-table').hidden = quotas.length === 0;
  fill('quotas', ...quotas.map((quota) => quotaRowOf(quota, marks.items)));
  const notes = [...findings.map(({ text }) => text), ...incomplete.map(({ text }) => `incomplete: ${text}`)];
  fillList('findings', notes);
  fill('causes-note', reads);
  drawCauses(total, marks.reads);
  drawCurve(report);
}

function rowOf(group, total, marks) {
  const name = group.prefix || '(other)';
  return element('tr', { key: name }, [
    element('td', { className: 'long', textContent: name }),
    cell('wide', element('progress', { value: group.bytes, max: total.bytes || 1 })),
    cell('number', marks.items + bytes(group.bytes)),
    cell('number wide', marks.items + count(group.items)),
    cell('number wide', shareText(group.withoutTtl)),
    cell('number wide', shareText(group.neverRead)),
    cell('number wide', short(group.readsPerSecond)),
    cell('number', (group.reads > 0 ? marks.reads : '') + percent(group.hits, group.reads)),
    cell('widest', ...mainCauseOf(group)),
  ]);
}

function quotaRowOf(quota, mark) {
  return element('tr', { key: quota.prefix }, [
    element('td', { className: 'long', textContent: quota.prefix }),
    cell('wide', element('progress', { value: quota.share, max: 1 })),
    cell('number', mark + percent(quota.share, 1)),
    cell('number', quotaLimitText(quota.minBytes, quota.minShare)),
    cell('number', quotaLimitText(quota.maxBytes, quota.maxShare)),
    cell('number wide', mark + bytes(quota.bytes)),
    cell('number wide', mark + count(quota.items)),
    cell('number wide', short(quota.evictedItems)),
    cell('number wide', bytes(quota.evictedBytes)),
  ]);
}

function mainCauseOf({ misses, reads, hits }) {
  const [cause] = Object.keys(CAUSES).sort((a, b) => misses[b] - misses[a]);
  if (misses[cause] === 0) return ['–'];
  const swatch = element('i', { className: 'swatch', style: styleOf(cause) });
  return [swatch, `${shareText(misses[cause] / (reads - hits))} ${cause}`];
}

function drawCauses({ misses, reads, hits }, mark) {
  const all = reads - hits;
  const rows = Object.entries(CAUSES).map(([cause, { title }]) =>
    element('li', { title: `${count(misses[cause])} misses: ${title}` }, [
      element('span', { textContent: cause }),
      element('progress', { value: misses[cause], max: all || 1, style: styleOf(cause) }),
      element('span', { className: 'number', textContent: (all > 0 ? mark : '') + percent(misses[cause], all) }),
    ]),
  );
  fill('causes', ...rows);
}

function drawCurve({ curve, curveNotes }) {
  $('curve-notes').hidden = curve.length === 0 || curveNotes.length === 0;
  fill('curve-notes', curveNotes.map(({ text }) => text).join(' · '));
  $('curve').hidden = curve.length === 0;
  $('no-curve').hidden = curve.length > 0;
  if (curve.length === 0) return;
  const points = curve.map(({ memoryFactor, hitRatio }) => [memoryFactor, 100 * hitRatio]);
  const chart = {
    x: { label: '', unit: '×', isLog: true, covers: [0.25, 4], ticks: FACTORS },
    y: { label: '', unit: '%', covers: [0, 100] },
    lines: [{ name: 'predicted hit ratio', look: 0, points }],
    shape: 'points',
  };
  if (plot) plot.update(chart);
  else plot = new Plot($('curve'), chart);
}
