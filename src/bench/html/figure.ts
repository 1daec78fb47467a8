/** The parts that all sections share: a contender's name and color, a chart with its legend, and its numbers. */
import { type Chart, colorOf, dashesOf, type Line, valueOn } from '../../charts/chart.js';
import type { Contender, ContenderId, Report } from '../report/index.js';
import { type Content, html, type Markup } from './markup.js';

export interface Section {
  readonly title: string;
  /** Says how to read the section. */
  readonly lead?: string;
  readonly body: Content;
}

export interface Look {
  readonly name: string;
  readonly look: number;
  readonly isHenge: boolean;
}

/** A product has one color throughout a report, whatever its client and its number of nodes. Henge has the first. */
export function lookOf({ contenders }: Report, id: ContenderId): Look {
  const productOf = ({ isHenge, server }: Contender) => (isHenge ? undefined : server.split(' ')[0]);
  const products = [...new Set([undefined, ...contenders.map(productOf)])];
  const contender = contenders.find((other) => other.id === id);
  if (contender === undefined) return { name: id, look: products.length, isHenge: false };
  return { name: contender.name, look: products.indexOf(productOf(contender)), isHenge: contender.isHenge };
}

export const named = ({ name, look }: Look): Markup =>
  html`<i class="swatch" style="color: ${colorOf(look)}"></i>${name}`;

/** The page's script draws the chart. Without scripts the element stays hidden, and the numbers stay open. */
export const plot = (title: string, chart: Chart): Markup =>
  html`<div data-chart="${JSON.stringify(chart)}" role="img" aria-label="${title}" hidden></div>`;

export function legend(lines: readonly Line[]): Markup {
  const entry = (line: Line) => html`<li><svg width="30" height="8" aria-hidden="true"><path d="M0 4h30"
    style="stroke: ${colorOf(line.look)}" stroke-width="2.5" stroke-dasharray="${dashesOf(line).join(' ') || 'none'}"/>
    </svg>${line.name}</li>`;
  return html`<ul class="legend">${lines.map(entry)}</ul>`;
}

/** A table that scrolls if it is too wide. Its first column names the rows. */
export function table(head: readonly Content[], rows: readonly (readonly Content[])[], kind = 'figures'): Markup {
  const row = ([name, ...cells]: readonly Content[]) =>
    html`<tr><th scope="row">${name}</th>${cells.map((cell) => html`<td>${cell}</td>`)}</tr>`;
  return html`<div class="scroll" tabindex="0"><table class="${kind}">
    <thead><tr>${head.map((title) => html`<th scope="col">${title}</th>`)}</tr></thead>
    <tbody>${rows.map(row)}</tbody></table></div>`;
}

export const numbers = (content: Markup): Markup =>
  html`<details class="numbers" open><summary>Numbers</summary>${content}</details>`;

/** A chart's points as a table: a row for each x, and a column for each line. */
export function pointsOf({ x, y, lines }: Chart): Markup {
  const xs = [...new Set(lines.flatMap(({ points }) => points.map(([at]) => at)))].sort((a, b) => a - b);
  const columns = lines.map(({ points }) => new Map(points));
  const rows = xs.map((at) => [valueOn(x, at), ...columns.map((column) => valueOn(y, column.get(at) ?? Number.NaN))]);
  return table([x.label, ...lines.map(({ name }) => name)], rows);
}
