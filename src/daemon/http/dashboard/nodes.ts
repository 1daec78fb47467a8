/** The table of the nodes, and the facts of the node that is shown alone. */
import { bytes, count, duration, percent, versionText } from '../../../formats/wording.js';
import { liveBytesOf } from '../../../status/live-memory.js';
import { hitText, periodOf } from './cards.js';
import { nodeColor, swatch } from './looks.js';
import { lastMinuteOf, only, rateOf, type Span } from './spans.js';
import type { Load, NodeView, View } from './view.js';
import { $, type Content, dateAndTime, element, fill, short } from './write.js';

interface Figures {
  readonly ops: number | null;
  readonly hits: Span | undefined;
  readonly share: number | undefined;
}

const cell = (content: Content, className = ''): HTMLElement => element('td', { className }, [content]);

export function drawNodes({ nodes, lost }: View, load: Load, spans: readonly Span[]): void {
  const [latest, minute] = [spans.at(-1), lastMinuteOf(spans)];
  const rows = nodes.map((node) =>
    rowOf(node, {
      ops: latest ? rateOf(only(latest, node.name), 'operations') : null,
      hits: minute && only(minute, node.name),
      share: load?.nodes.find(({ name }) => name === node.name)?.share,
    }),
  );
  fill('nodes', ...rows, ...lost.map(lostRowOf));
  fill('nodes-period', periodOf(minute));
}

/** A node that the cluster has given up is no member any more, but must not look drained. */
const lostRowOf = ({ name, address, atMs }: View['lost'][number]): HTMLElement =>
  element('tr', { key: name }, [
    cell(element('span', {}, [swatch(name), name]), 'name'),
    cell(address, 'widest breakable'),
    cell('', 'widest'),
    element('td', { className: 'wrapping trouble', colSpan: 10 }, [`lost, given up ${dateAndTime(atMs)}`]),
  ]);

function rowOf(
  { name, address, zone, condition, hasProblem, stats }: NodeView,
  { ops, hits, share }: Figures,
): HTMLElement {
  const link = element('a', { href: `#${encodeURIComponent(name)}`, textContent: name });
  const cells = [
    cell(element('span', {}, [swatch(name), link]), 'name'),
    cell(address, 'widest breakable'),
    cell(zone, 'widest'),
    cell(condition, hasProblem ? 'wrapping trouble' : 'wrapping'),
  ];
  if (stats) {
    const [value, max] = [liveBytesOf(stats), stats.memoryLimit];
    cells.push(
      cell(count(stats.slots), 'number wide'),
      cell(count(stats.items), 'number'),
      cell(ops === null ? '–' : short(ops), 'number'),
      cell(share === undefined ? '–' : percent(share, 1), 'number wide'),
      cell(hitText(hits), 'number wide'),
      cell(element('progress', { max, value, style: `color: ${nodeColor(name)}` })),
      cell(`${bytes(value)} of ${bytes(max)}`, 'widest'),
      cell(duration(stats.uptimeMs), 'number wide'),
      cell(versionText(stats), 'wide wrapping'),
    );
  }
  return element('tr', { key: name }, cells);
}

export function drawNode(node: NodeView | undefined): void {
  $('node').hidden = node === undefined;
  if (node === undefined) return;
  const { name, address, http, zone, weight, condition: state, stats } = node;
  fill('node-name', name);
  const facts: Record<string, Content> = { state, address, zone, weight };
  // The port takes both http:// and https://; with certificates only the second works from elsewhere.
  if (http) facts.dashboard = element('a', { href: `${location.protocol}//${http}/`, textContent: http });
  if (stats) {
    Object.assign(facts, {
      version: versionText(stats),
      'running for': duration(stats.uptimeMs),
      workers: stats.workers,
      'slots it leads': count(stats.slots),
      'copies of slots': count(stats.copySlots - stats.standInSlots),
      'items and copies': count(stats.items),
      'memory in use': `${bytes(liveBytesOf(stats))} of ${bytes(stats.memoryLimit)}`,
      'memory for items': bytes(stats.memory.items ?? 0),
      'memory free': bytes(stats.memoryLimit - liveBytesOf(stats)),
      'evicted since it was empty': count(stats.evictions),
      'expired since it was empty': count(stats.expirations),
      'clock ahead of others': `${Math.round(stats.clockAheadMs)} ms`,
    });
  }
  const made = Object.entries(facts).map(([fact, value]) =>
    element('div', { key: fact }, [element('dt', { textContent: fact }), element('dd', {}, [value])]),
  );
  fill('node-facts', ...made);
}
