/** The totals at the top of the page: of the cluster, or of the node that is shown alone. */
import { count, latency, percent } from '../../../formats/wording.js';
import { liveBytesOf } from '../../../status/live-memory.js';
import { hitPercent, lastMinuteOf, lengthOf, percentile, rateOf, type Span, sumOf } from './spans.js';
import type { NodeView, View } from './view.js';
import { element, fill, short } from './write.js';

/** Nodes with more items count a sample, so further digits would be noise. */
const ITEMS_EXACT_MAX = 50_000;

export function drawCards({ distinctItems, nodes }: View, chosen: NodeView | undefined, spans: readonly Span[]): void {
  const known = (chosen ? [chosen] : nodes).flatMap(({ stats }) => stats ?? []);
  const total = (reading: (stats: (typeof known)[number]) => number): number =>
    known.reduce((sum, stats) => sum + reading(stats), 0);
  const limit = total(({ memoryLimit }) => memoryLimit);
  fill('memory', percent(total(liveBytesOf), limit));
  const items = chosen?.ledItems ?? distinctItems;
  fill('items', items > ITEMS_EXACT_MAX && nodes.length > 1 ? short(items) : count(items));
  const latest = spans.at(-1);
  const ops = latest ? rateOf(latest, 'operations') : null;
  fill('ops', ops === null ? '–' : short(ops));

  const minute = lastMinuteOf(spans);
  for (const id of ['ratio', 'times', 'refused']) fill(`${id}-period`, periodOf(minute));
  fill('ratio', hitText(minute));
  const [half, most] = [0.5, 0.99].map((part) => minute && percentile(minute, part));
  const time = (microseconds: number): HTMLElement => element('span', {}, [latency(microseconds)]);
  fill('times', ...(half && most ? [time(half), ', ', time(most)] : ['–']));
  const refused = minute ? sumOf(minute, 'refused') : 0;
  fill('refused', minute ? count(refused) + (refused > 0 && minute.coverage < 1 ? ' or more' : '') : '–');
}

export function hitText(span: Span | undefined): string {
  const hits = span ? hitPercent(span) : null;
  return hits === null ? '–' : percent(hits, 100);
}

/** The time that the figures of the last minute really cover. */
export function periodOf(span: Span | undefined): string {
  const seconds = span ? Math.round(lengthOf(span) / 1_000) : 60;
  return Math.abs(seconds - 60) <= 2 ? 'last minute' : `last ${seconds} s`;
}
