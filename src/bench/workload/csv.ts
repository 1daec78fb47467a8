/**
 * Splits CSV into rows with csv-parse. It knows nothing of what the columns mean.
 *
 * The text is parsed in pieces, because callers try several delimiters on its first rows. A line that breaks the rules
 * for quotes is parsed alone, so that it cannot swallow the lines after it.
 */
import { type Options, parse } from 'csv-parse/sync';

export interface Row {
  readonly line: number;
  readonly fields: readonly string[];
  /** A comment, a directive of a W3C log, or Excel's `sep=` line. */
  readonly isNote: boolean;
  /** A field begins with a quote and has no other. It is read as it stands. */
  readonly hasOpenQuote?: boolean;
}

export class CsvError extends Error {
  constructor(
    readonly line: number,
    override readonly cause: string,
  ) {
    super(`line ${line}: ${cause}`);
  }
}

const NOTE = /# |sep=|#(Version|Fields|Software|Date):/y;

const PIECE_MAX = 65_536;

/** Leaves out empty rows. Several spaces count as one delimiter. */
export function* rowsOf(text: string, delimiter: string): Generator<Row> {
  const endOfLine = (from: number): number => text.indexOf('\n', from) + 1 || text.length;
  for (let [at, line, length] = [0, 1, 0]; at < text.length; ) {
    const end = endOfLine(at + length);
    const { records, error } = parsePiece(text.slice(at, end), delimiter, { trim: true });
    const isCut = error === 'CSV_QUOTE_NOT_CLOSED' && end < text.length;
    const isBroken = records.length === 0 && !isCut;
    length = isBroken ? 0 : Math.min(2 * (end - at), isCut && records.length === 0 ? text.length : PIECE_MAX);
    for (const raw of isBroken ? [looseFieldsOf(text.slice(at, endOfLine(at)), delimiter)] : records) {
      NOTE.lastIndex = at;
      const hasOpenQuote = isBroken && raw.some((field) => /^ *"[^"]*$/.test(field));
      const fields = raw.map((field) => field.trim());
      if (fields.some((field) => field !== '')) yield { line, fields, isNote: NOTE.test(text), hasOpenQuote };
      for (const next = line + raw.join('').split('\n').length; line < next; line++) at = endOfLine(at);
    }
  }
}

/** A quote within a field, or one that is not closed, is read as it stands. */
function looseFieldsOf(line: string, delimiter: string): string[] {
  const tried = (text: string, options: Options) =>
    parsePiece(text, delimiter, { relax_quotes: true, ...options }).records[0];
  // Decoded text has no carriage return, so one can stand in for the quote that a cut line leaves open.
  const closed = () => tried(line.replace(/"(?=[^"]*$)/, '\r'), {})?.map((field) => field.replace('\r', '"'));
  return tried(line, { trim: true }) ?? tried(line, {}) ?? closed() ?? tried(line, { quote: false }) ?? [];
}

/** The records up to the first error, and its code. */
function parsePiece(piece: string, delimiter: string, options: Options): { records: string[][]; error?: unknown } {
  // Most traces have no quotes, and splitting them is ten times as fast as parsing.
  if (!piece.includes('"')) {
    const split = (line: string) => (delimiter === ' ' ? line.replace(/^ +/, '').split(/ +/) : line.split(delimiter));
    return { records: piece.replace(/\n$/, '').split('\n').map(split) };
  }
  const records: string[][] = [];
  const keep = (fields: string[]) => fields.flatMap((field, at) => field ?? (at === fields.length - 1 ? '' : []));
  // Trimming would take spaces that are delimiters. Here an empty field counts only if it has quotes, or is the last.
  const bySpaces: Options = { trim: false, cast: (field, { quoting }) => (quoting ? field : field || undefined) };
  try {
    parse(piece, {
      delimiter,
      record_delimiter: '\n',
      relax_column_count: true,
      on_record: (fields: string[]) => void records.push(delimiter === ' ' ? keep(fields) : fields),
      ...options,
      ...(delimiter === ' ' && bySpaces),
    });
    return { records };
  } catch (error) {
    return { records, error: (error as { code?: string }).code };
  }
}

/** The rows up to the `count`th that is not a note. */
export function firstRows(text: string, delimiter: string, count: number): Row[] {
  const rows: Row[] = [];
  let left = count;
  for (const row of rowsOf(text, delimiter)) {
    rows.push(row);
    if (!row.isNote && --left === 0) break;
  }
  return rows;
}

/** The number of fields, without empty ones at the end, which spreadsheets add. */
export const widthOf = ({ fields }: Row): number => fields.findLastIndex((field) => field !== '') + 1;
