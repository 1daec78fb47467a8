/** The totals at the top of the page: of the cluster, or of the node that is shown alone. */
import { count, latency, percent } from '../../../formats/wording.js';
import { liveBytesOf } from '../../../status/live-memory.js';
import { hitPercent, lastMinuteOf, lengthOf, percentile, rateOf, sumOf } from './spans.ts';
import { element, fill, short } from './write.ts';

/** Nodes with more items count a sample, so further digits would be noise. */
const ITEMS_EXACT_MAX = 50_000;

export function drawCards({ distinctItems, nodes }, chosen, spans) {
  const known = (chosen ? [chosen] : nodes).flatMap(({ stats }) => stats ?? []);
  const total = (reading) => known.reduce((sum, stats) => sum + reading(stats), 0);
  const limit = total(({ memoryLimit }) => memoryLimit);
  fill('memory', percent(total(liveBytesOf), limit));
  const items = chosen?.ledItems ?? distinctItems;
  fill('items', items > ITEMS_EXACT_MAX && nodes.length > 1 ? short(items) : count(items));
  const ops = spans.length > 0 ? rateOf(spans.at(-1), 'operations') : null;
  fill('ops', ops === null ? '–' : short(ops));

  const minute = lastMinuteOf(spans);
  for (const id of ['ratio', 'times', 'refused']) fill(`${id}-period`, periodOf(minute));
  fill('ratio', hitText(minute));
  const [half, most] = [0.5, 0.99].map((part) => minute && percentile(minute, part));
  const time = (microseconds) => element('span', {}, [latency(microseconds)]);
  fill('times', ...(most ? [time(half), ', ', time(most)] : ['–']));
  const refused = minute && sumOf(minute, 'refused');
  fill('refused', minute ? count(refused) + (refused > 0 && minute.coverage < 1 ? ' or more' : '') : '–');
}

export function hitText(span) {
  const hits = span ? hitPercent(span) : null;
  return hits === null ? '–' : percent(hits, 100);
}

/** The time that the figures of the last minute really cover. */
export function periodOf(span) {
  const seconds = span ? Math.round(lengthOf(span) / 1_000) : 60;
  return Math.abs(seconds - 60) <= 2 ? 'last minute' : `last ${seconds} s`;
}
