/** The requests that the reader of each trace format gives. */
import type { Piece } from './input.js';
import type { OperationKind } from './workload.js';

export interface Request {
  readonly id: string;
  /** Undefined if the trace has no sizes, or none in this row. */
  readonly size?: number | undefined;
  /** Undefined if the trace has no operations. */
  readonly kind?: OperationKind | undefined;
  readonly ttlMs?: number | undefined;
  /** When the request was made, if the trace has TTLs and times. */
  readonly atMs?: number | undefined;
  /** A further key of the `getMany` before it. */
  readonly isSameCall?: boolean;
  /** The result of a read, if the trace tells it. */
  readonly isHit?: boolean | undefined;
}

export interface TextReader {
  /** Such as `keys from column "url", sizes from column "bytes"`. */
  readonly columns: string;
  readonly warnings: readonly string[];
  /** A sentence on the columns that are not read. */
  readonly ignored?: string | undefined;
  /** Grows while the pieces are read. */
  readonly omissions?: Omissions;
  /** Takes the pieces of the file in order, beginning with the one that the reader was made from. @throws CsvError */
  read(piece: Piece): Iterable<Request>;
}

/** Iterates over the text that it was made from, as a whole file. */
export type TextTrace = TextReader & Iterable<Request>;

export const textTrace = (text: string, reader: TextReader): TextTrace => ({
  ...reader,
  [Symbol.iterator]: () => reader.read({ text, line: 1, isLast: true })[Symbol.iterator](),
});

/** A column that was chosen by mistake has a name in each row. */
const NAMES_MAX = 60;

export const figure = (count: number): string => count.toLocaleString('en-US');

/** Counts the parts of a trace that a replay leaves out or changes. Never give it a key or an argument. */
export class Omissions {
  readonly #commands = new Map<string, number>();
  readonly #others = new Map<string, number>();
  #firstUnreadable = 0;
  /** The trace's requests that are not replayed. */
  leftOut = 0;
  /** Calls beyond the first that a command became, as MSET does. */
  extraCalls = 0;

  skip(command: string, count = 1): void {
    this.leftOut += count;
    const hasRoom = this.#commands.has(command) || this.#commands.size < NAMES_MAX;
    const name = hasRoom && /^[\w.-]{1,32}$/.test(command) ? command : 'others';
    this.#commands.set(name, (this.#commands.get(name) ?? 0) + count);
  }

  unreadable(line: number): void {
    this.#firstUnreadable ||= line;
    this.lose(`lines that are cut off or are no requests, from line ${this.#firstUnreadable} on`, 1);
  }

  /** Counts requests that the file does not hold in full. */
  lose(what: string, count: number): void {
    this.leftOut += count;
    this.add(what, count);
  }

  add(what: string, count = 1): void {
    this.#others.set(what, (this.#others.get(what) ?? 0) + count);
  }

  get warnings(): string[] {
    const commands = [...this.#commands].sort(([, a], [, b]) => b - a);
    const total = commands.reduce((sum, [, count]) => sum + count, 0);
    const named = commands.map(([name, count]) => `${name} ${figure(count)}`).join(', ');
    return [
      ...(total > 0 ? [`commands that cannot be replayed: ${figure(total)} (${named})`] : []),
      ...Array.from(this.#others, ([what, count]) => `${what}: ${figure(count)}`),
    ];
  }
}
