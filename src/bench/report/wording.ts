/** Numbers, names and tables as text. The terminal, the HTML report and the docs write a figure the same way. */
import { counted } from '../../formats/wording.js';
import type { Machine } from './machine.js';
import type { Interval, Summary } from './statistics.js';

/** Formats whole numbers in full and others with about four digits. Thousands are grouped. */
export function formatNumber(value: number): string {
  if (Number.isInteger(value) || Math.abs(value) >= 1000) return Math.round(value).toLocaleString('en-US');
  return value.toFixed(Math.abs(value) >= 100 ? 1 : Math.abs(value) >= 1 ? 2 : 4);
}

const THREE_DIGITS = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 3 });

/** A measured value with three digits, which is more than any round repeats. */
export function formatFigure(value: number, unit = ''): string {
  return `${THREE_DIGITS.format(value)} ${unit}`.trimEnd();
}

/** The value that `formatFigure` shows. */
export function asPrinted(value: number): number {
  return Number(THREE_DIGITS.format(value).replaceAll(',', ''));
}

/** `0.50`, `49.9`, `146`. */
export function formatQuotient(ratio: number): string {
  return ratio >= 0.1 && ratio < 10 ? ratio.toFixed(2) : formatFigure(ratio);
}

export function formatRatio(ratio: number): string {
  return `${formatQuotient(ratio)} ×`;
}

/** `1.41 to 1.62` */
export function formatInterval({ low, high }: Interval): string {
  return `${formatQuotient(low)} to ${formatQuotient(high)}`;
}

/** Settings for readers. A list of cores is stored as bare numbers, and `0` would read as a count. */
export function formatSettings(settings: Readonly<Record<string, string>>): [name: string, value: string][] {
  return Object.entries(settings).map(([name, value]) => {
    const isCores = name.startsWith('Cores of ') && /^\d+(, \d+)*$/.test(value);
    return [name, isCores ? `core number${value.includes(',') ? 's' : ''} ${value}` : value];
  });
}

/** A single round has no spread, which is not the same as a spread of 0. */
export function formatSpread({ spread, rounds }: Summary): string {
  return rounds < 2 || !Number.isFinite(spread) ? '-' : `${Math.round(spread * 100)} %`;
}

export function formatMachine({ cpu, cores, memoryBytes, system }: Machine): string {
  return `${cpu}, ${counted(cores, 'core')}, ${formatFigure(memoryBytes / 2 ** 30, 'GiB')}, ${system}`;
}

/** Spells out control characters, line breaks and bidirectional overrides, so that a name cannot steer a terminal. */
export function printable(text: string): string {
  return text.replace(
    /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Joins lines for a terminal. All text passes through here, so no renderer can forget a name. */
export function printableLines(lines: readonly string[]): string {
  return lines.map(printable).join('\n');
}

/** Aligns rows in columns two spaces apart: the first `textColumns` to the left, and the others to the right. */
export function columns(rows: readonly (readonly string[])[], textColumns = 1): string[] {
  const cells = rows.map((row) => row.map(printable));
  const widthOf = (column: number) => Math.max(...cells.map((row) => row[column]?.length ?? 0));
  const widths = cells[0]?.map((_, column) => widthOf(column)) ?? [];
  const pad = (cell: string, column: number) =>
    column < textColumns ? cell.padEnd(widths[column] ?? 0) : cell.padStart(widths[column] ?? 0);
  return cells.map((row) => row.map(pad).join('  ').trimEnd());
}

/** A heading with its indented lines after an empty line, or nothing if there are no lines. */
export function section(heading: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ['', heading, ...lines.map((line) => `  ${line}`)];
}
