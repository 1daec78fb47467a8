/** Draws a report of the usage, for `henge usage` and the demonstration. */
import { styleText } from 'node:util';
import { quotaLimitText, quoted } from '../../formats/wording.js';
import { READ_MISS_CAUSES } from '../../protocol/index.js';
import { nameOf, type UsageFigures, type UsageReport } from '../../usage/report.js';
import { bar, bytes, type Column, count, duration, itemCount, numbers, percent, table } from '../terminal.js';

const COLUMNS: readonly Column[] = [
  { title: 'group' },
  ...numbers('items', 'bytes'),
  ...numbers('no TTL', 'never read', 'reads/s').map((column) => ({ ...column, isSpare: true })),
  ...numbers('hit ratio'),
  { title: 'misses' },
];
const QUOTA_COLUMNS: readonly Column[] = [
  { title: 'quota' },
  ...numbers('min', 'max', 'share', 'items', 'bytes', 'evicted items', 'evicted bytes'),
];
const CURVE_COLUMNS = 30;
/** The ids of a smaller group are of little interest. */
const HINT_SHARE_MIN = 0.2;

export function usageLines(report: UsageReport, prefix = ''): string[] {
  const { total, groups, estimated, internal, tombstones, windowMs, findings } = report;
  const [ofItems, ofReads] = [estimated.items ? '~' : '', estimated.reads ? '~' : ''];
  const rows = groups.map((group) => [
    nameOf(group),
    ofItems + count(group.items),
    ofItems + bytes(group.bytes),
    shareText(group.withoutTtl),
    shareText(group.neverRead),
    group.readsPerSecond < 10 && group.reads > 0 ? group.readsPerSecond.toFixed(1) : count(group.readsPerSecond),
    (group.reads > 0 ? ofReads : '') + percent(group.hits, group.reads),
    missesText(group),
  ]);
  const held = `${ofItems}${itemCount(total.items)}, ${ofItems}${bytes(total.bytes)} in one copy`;
  const reads = `${ofReads}${count(total.reads)} reads in the last ${duration(windowMs)}`;
  const footnotes = [
    ...(internal.items > 0 ? [`tags, locks and links take another ${bytes(internal.bytes)}`] : []),
    ...(tombstones?.count
      ? [`${count(tombstones.count)} tombstones of deleted keys take ${bytes(tombstones.memoryBytes)}`]
      : []),
    ...(total.nearHits > 0 ? [`${count(total.nearHits)} hits were in near caches, which status leaves out`] : []),
    ...(ofItems || ofReads ? ['~ estimated from a sample'] : []),
    ...idHints(report, prefix),
  ];
  return sections(
    [`${held}; ${total.reads > 0 ? `${reads}, hit ratio ${percent(total.hits, total.reads)}` : 'no reads'}`],
    [...(rows.length === 0 ? [] : table(COLUMNS, rows)), ...footnotes.map((text) => styleText('dim', text))],
    quotaLines(report),
    curveLines(report),
    [...omissionLines(report), ...findings.map(({ text }) => text)],
  );
}

export function largestLines(report: UsageReport): string[] {
  const rows = report.largest.map(({ key, bytes: size, ttlMs, isChunked }) => [
    bytes(size),
    ttlMs === null ? 'none' : duration(ttlMs),
    key + (isChunked ? styleText('dim', '  in chunks') : ''),
  ]);
  const lines = rows.length === 0 ? ['no items'] : table([...numbers('value', 'TTL'), { title: 'key' }], rows);
  return sections(lines, omissionLines(report));
}

/** Says how to look behind the `*` of the largest group that has one. */
function idHints({ groups, total }: UsageReport, prefix: string): string[] {
  const group = groups.find((one) => one.prefix.includes('*', prefix.length + 1));
  if (group === undefined || group.bytes < HINT_SHARE_MIN * total.bytes) return [];
  const start = group.prefix.slice(0, group.prefix.indexOf('*', prefix.length + 1));
  const isNextPart = !group.prefix.startsWith('*', prefix.length);
  return isNextPart ? [`the largest ids of ${group.prefix} are shown by: henge usage --prefix ${quoted(start)}`] : [];
}

function quotaLines({ quotas, estimated }: UsageReport): string[] {
  const mark = estimated.items ? '~' : '';
  const rows = quotas.map((quota) => [
    quota.prefix,
    quotaLimitText(quota.minBytes, quota.minShare),
    quotaLimitText(quota.maxBytes, quota.maxShare),
    mark + percent(quota.share, 1),
    mark + count(quota.items),
    mark + bytes(quota.bytes),
    count(quota.evictedItems),
    bytes(quota.evictedBytes),
  ]);
  return rows.length === 0 ? [] : table(QUOTA_COLUMNS, rows);
}

function curveLines({ curve, curveNotes }: UsageReport): string[] {
  const rows = curve.map(({ memoryFactor, hitRatio }) => [
    memoryFactor === 1 ? 'today' : `${memoryFactor} ×`,
    (memoryFactor === 1 ? '' : '~') + percent(hitRatio, 1),
    bar(hitRatio, CURVE_COLUMNS, memoryFactor === 1 ? 'green' : 'cyan'),
  ]);
  if (rows.length === 0) return [];
  const notes = curveNotes.map(({ text }) => styleText('dim', text));
  return [...table([...numbers('memory', 'hit ratio'), { title: 'of all keys' }], rows), ...notes];
}

/** `70 % expired, 30 % absent` */
function missesText({ misses, reads, hits }: UsageFigures): string {
  return READ_MISS_CAUSES.filter((cause) => misses[cause] > (reads - hits) / 200)
    .sort((a, b) => misses[b] - misses[a])
    .map((cause) => `${shareText(misses[cause] / (reads - hits))} ${cause}`)
    .join(', ');
}

const shareText = (share: number | null): string => (share === null ? '–' : `${Math.round(100 * share)} %`);
export const omissionLines = ({ incomplete }: Pick<UsageReport, 'incomplete'>): string[] =>
  incomplete.map(({ text }) => styleText('yellow', `incomplete: ${text}`));
const sections = (...all: readonly string[][]): string[] =>
  all.filter((lines) => lines.length > 0).flatMap((lines, at) => (at === 0 ? lines : ['', ...lines]));
