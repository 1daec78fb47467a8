/** The end of a report: all that a reader needs to judge the figures or to repeat the run. */
import { quantity } from '../../charts/chart.js';
import { type Contender, formatSettings, type Report } from '../report/index.js';
import { lookOf, named, type Section } from './figure.js';
import { type Content, html, type Markup } from './markup.js';

export function methodSection(report: Report): Section {
  const { machine, versions, settings, contenders, skipped, notes = [] } = report;
  const { cpu, cores, memoryBytes, system } = machine;
  const contender = ({ id, server, client, nodes, copies, settings: own }: Contender) =>
    nodes > 0 &&
    facts(named(lookOf(report, id)), { server, client, nodes, copies: copies || 'unknown', ...worded(own) });
  const absent = skipped.map(
    ({ name, reason, install }) => html`<li><b>${name}</b>: ${reason}${install && html`<code>${install}</code>`}</li>`,
  );
  const remarks = notes.map((note) => html`<li>${note}</li>`);
  const body = html`${list('Skipped peers', absent)}${list('Notes', remarks)}
    <div class="cards small">
    ${facts('Machine', { processor: cpu, cores, memory: quantity(memoryBytes, 'B'), system })}
    ${facts('Versions', versions)}${facts('Settings', worded(settings))}</div>
    <div class="cards small">${contenders.map(contender)}</div>`;
  return { title: 'Method', body };
}

const worded = (settings: Report['settings']) => Object.fromEntries(formatSettings(settings));

const list = (title: string, items: readonly Markup[]): Content =>
  items.length > 0 && html`<div class="card notes"><h3>${title}</h3><ul>${items}</ul></div>`;

function facts(title: Content, values: Readonly<Record<string, string | number>>): Content {
  const rows = Object.entries(values).map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`);
  return rows.length > 0 && html`<div class="card"><h3>${title}</h3><dl class="facts">${rows}</dl></div>`;
}
