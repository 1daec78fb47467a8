/** Splits CSV into rows, with quotes as in RFC 4180. It knows nothing of what the columns mean. */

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

/** Leaves out empty rows. Several spaces count as one delimiter. */
export function* rowsOf(text: string, delimiter: string): Generator<Row> {
  const padding = delimiter === ' ' ? ' *' : '';
  const field = new RegExp(`${padding}(?: *"((?:[^"]|"")*)" *|([^${delimiter}\\n]*))([${delimiter}\\n]|$)`, 'y');
  for (let line = 1; field.lastIndex < text.length; ) {
    NOTE.lastIndex = field.lastIndex;
    const row = { line, fields: [] as string[], isNote: NOTE.test(text), hasOpenQuote: false };
    for (let end = delimiter; end === delimiter; ) {
      const [, quoted, plain = '', after = ''] = field.exec(text) ?? [];
      row.fields.push((quoted?.replaceAll('""', '"') ?? plain).trim());
      if (quoted?.includes('\n')) line += quoted.split('\n').length - 1;
      if (plain.includes('"') && /^ *"[^"]*$/.test(plain)) row.hasOpenQuote = true;
      end = after;
    }
    line += 1;
    if (row.fields.some((each) => each !== '')) yield row;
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
