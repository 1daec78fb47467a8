/** Formats a report for people: aligned columns, and numbers with a sensible number of digits. */
import { formatNumber } from '../../src/bench/report/wording.js';
import type { Figure } from './figure.js';

export { formatNumber };

const HEADINGS = ['figure', 'value', 'unit', 'against', 'its value', 'ratio', 'spread', 'rounds', 'goal'] as const;
/** Columns of numbers, which are aligned to the right. */
const RIGHT: ReadonlySet<string> = new Set(['value', 'its value', 'ratio', 'spread', 'rounds']);

export function renderTable(figures: readonly Figure[]): string {
  const rows = [HEADINGS.map(String), ...figures.map(cellsOf)];
  const widths = HEADINGS.map((_, column) => Math.max(...rows.map((row) => (row[column] ?? '').length)));
  const lines = rows.map((row) => row.map((cell, column) => align(cell, column, widths[column] ?? 0)).join('  '));
  lines.splice(1, 0, widths.map((width) => '-'.repeat(width)).join('  '));
  return lines.map((line) => line.trimEnd()).join('\n');
}

function cellsOf(figure: Figure): string[] {
  return [
    figure.id,
    formatNumber(figure.value),
    figure.unit,
    figure.against?.name ?? '',
    figure.against === null ? '' : formatNumber(figure.against.value),
    figure.ratio === null ? '' : `${figure.ratio.toFixed(3)} x`,
    `${(figure.spread * 100).toFixed(1)} %`,
    String(figure.rounds),
    goalCell(figure),
  ];
}

function goalCell({ goal, isHeld }: Figure): string {
  if (goal === null) return '';
  return `${goal}: ${isHeld === true ? 'held' : 'MISSED'}`;
}

function align(cell: string, column: number, width: number): string {
  return RIGHT.has(HEADINGS[column] ?? '') ? cell.padStart(width) : cell.padEnd(width);
}
