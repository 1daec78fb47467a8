/**
 * Drawing in a terminal: bars, sparklines, tables, and a panel that is redrawn in place. Colours come from Node's
 * styleText, which leaves them out where the output is not a terminal or NO_COLOR is set. Numbers are written by
 * formats/wording.ts.
 */
import type { WriteStream } from 'node:tty';
import { stripVTControlCharacters, styleText } from 'node:util';
import { printableOutput } from '../formats/printable.js';

export * from '../formats/wording.js';

type Output = NodeJS.WritableStream & Partial<Pick<WriteStream, 'isTTY' | 'columns' | 'rows'>>;

const COLUMNS_DEFAULT = 80;
const ROWS_DEFAULT = 24;

/** Whether lines can be drawn again in their place, and must fit the width. */
export const isTerminal = ({ isTTY }: Output): boolean => isTTY === true && process.env.TERM !== 'dumb';

// A terminal that does not know its size reports 0.
export const columnsOf = ({ columns }: Output): number => columns || COLUMNS_DEFAULT;
export const rowsOf = ({ rows }: Output): number => rows || ROWS_DEFAULT;

export type Colour = 'cyan' | 'magenta' | 'yellow' | 'green' | 'blue' | 'red';

/** Colours of the nodes, in the order of their names, the same in every drawing. */
const NODE_COLOURS: readonly Colour[] = ['cyan', 'magenta', 'yellow', 'green', 'blue', 'red'];

export function nodeColour(index: number): Colour {
  return NODE_COLOURS[index % NODE_COLOURS.length] ?? 'cyan';
}

/** Columns that `text` takes up, escape sequences not counted. Every character we draw is one column wide. */
export function widthOf(text: string): number {
  return [...stripVTControlCharacters(text)].length;
}

export function padEnd(text: string, columns: number): string {
  return text + ' '.repeat(Math.max(0, columns - widthOf(text)));
}

export function padStart(text: string, columns: number): string {
  return ' '.repeat(Math.max(0, columns - widthOf(text))) + text;
}

const EIGHTHS = ['', '▏', '▎', '▍', '▌', '▋', '▊', '▉'];

/** A bar of `columns` columns filled to `fraction`, in steps of an eighth of a column. */
export function bar(fraction: number, columns: number, colour: Colour): string {
  const eighths = Math.round(Math.min(1, Math.max(0, fraction)) * columns * 8);
  const filled = '█'.repeat(Math.floor(eighths / 8)) + (EIGHTHS[eighths % 8] ?? '');
  return styleText(colour, filled) + ' '.repeat(columns - widthOf(filled));
}

const STEPS = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/** The last `columns` values as a line of small columns, the largest of them (or `most`) as the full height. */
export function sparkline(values: readonly number[], columns: number, most?: number): string {
  const shown = values.slice(-columns);
  const top = most ?? Math.max(...shown, 0);
  return shown
    .map((value) => STEPS[Math.min(7, Math.max(0, Math.floor((top > 0 ? value / top : 0) * 7.999)))])
    .join('');
}

export interface Column {
  readonly title: string;
  readonly align?: 'left' | 'right';
  /** May be left out on a narrow screen, the last such column first. */
  readonly isSpare?: boolean;
}

export const numbers = (...titles: readonly string[]): readonly Column[] =>
  titles.map((title) => ({ title, align: 'right' }));

const SPACING = '  ';

/**
 * Lines of a table without rules: titles, then rows, columns two spaces apart. Spare columns are left out until the
 * rest fits into `room`. Lines wrap on a terminal, but not in a file or a pipe.
 */
export function table(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  room = isTerminal(process.stdout) ? columnsOf(process.stdout) : Number.POSITIVE_INFINITY,
): string[] {
  const widths = columns.map((column, at) =>
    Math.max(widthOf(column.title), ...rows.map((row) => widthOf(row[at] ?? ''))),
  );
  const shown = [...columns.keys()];
  const width = () => shown.reduce((sum, at) => sum + (widths[at] ?? 0) + SPACING.length, -SPACING.length);
  while (width() > room) {
    const spare = shown.findLastIndex((at) => columns[at]?.isSpare);
    if (spare === -1) break;
    shown.splice(spare, 1);
  }
  const line = (cells: readonly string[]) =>
    shown
      .map((at) => (columns[at]?.align === 'right' ? padStart : padEnd)(cells[at] ?? '', widths[at] ?? 0))
      .join(SPACING)
      .trimEnd();
  return [styleText('dim', line(columns.map((column) => column.title))), ...rows.map(line)];
}

/** Hides the cursor, and lets the terminal cut long lines instead of wrapping them. */
const OPEN = '\u001b[?25l\u001b[?7l';
const CLOSE = '\u001b[?7h\u001b[?25h';
const ENTER_ALTERNATE = '\u001b[?1049h\u001b[H';
const LEAVE_ALTERNATE = '\u001b[?1049l';

/**
 * Lines that are drawn again and again at the same place of a terminal.
 *
 * Each frame is one write: cursor up, every line cleared and written, the rest cleared; so nothing flickers. Lines
 * wider than the screen are cut and lines beyond its height left out, since a wrapped or scrolled line would move the
 * place. `close` leaves the last frame standing (or the screen as it was, in the alternate screen).
 */
export class Panel {
  private readonly inAlternateScreen: boolean;
  private linesDrawn = 0;
  private isOpen = false;

  constructor(
    private readonly output: Output,
    options: { readonly alternateScreen?: boolean } = {},
  ) {
    this.inAlternateScreen = options.alternateScreen ?? false;
  }

  draw(lines: readonly string[]): void {
    const columns = columnsOf(this.output);
    const shown = lines.slice(0, rowsOf(this.output) - 1).map(printableOutput);
    const begin = this.isOpen ? '' : OPEN + (this.inAlternateScreen ? ENTER_ALTERNATE : '');
    this.isOpen = true;
    const up = this.linesDrawn > 0 ? `\u001b[${this.linesDrawn}A` : '';
    // What follows a full line overwrites its last column.
    const body = shown.map((line) => `\r\u001b[K${line}${widthOf(line) > columns ? '…' : ''}\n`).join('');
    this.output.write(`${begin}${up}${body}\u001b[J`);
    this.linesDrawn = shown.length;
  }

  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.linesDrawn = 0;
    this.output.write(CLOSE + (this.inAlternateScreen ? LEAVE_ALTERNATE : ''));
  }
}

/** A line on standard error that tells how far a command is. Nothing is written if that is not a terminal. */
export class ProgressLine {
  readonly #panel = isTerminal(process.stderr) ? new Panel(process.stderr) : undefined;

  show(text: string): void {
    this.#panel?.draw([text]);
  }

  /** Erases the line: the result is printed in its place. */
  close(): void {
    this.#panel?.draw([]);
    this.#panel?.close();
  }
}
