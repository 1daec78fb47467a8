/**
 * Reads the requests of a trace in CSV, as programs and spreadsheets write it. A header names the columns; without one
 * they are `size,id`. Ids stay text, because 64-bit ids do not fit a number. A row that cannot be read is an error.
 */

export interface Request {
  readonly id: string;
  /** Undefined if the trace has no sizes. */
  readonly size: number | undefined;
}

interface Row {
  readonly line: number;
  readonly fields: readonly string[];
}

interface Layout {
  readonly delimiter: string;
  readonly headerLine: number;
  readonly idColumn: number;
  readonly sizeColumn: number;
}

const DELIMITERS = ['\t', ';', ',', '|'];
const ID_NAME = /^((obj|object|item|block|cache)?(id|key)|lbn|lba|url)$/;
const SIZE_NAME = /^(obj|object|item|value)?(size|bytes|length|len)(b|bytes)?$/;
const EXPONENT = /^\d(\.\d+)?E\+\d+$/i;
/** A title and notes may stand above the header. */
const ROWS_BEFORE_HEADER_MAX = 10;
const SIZE_MAX = 2 ** 32 - 1;

export class CsvError extends Error {
  constructor(
    readonly line: number,
    override readonly cause: string,
  ) {
    super(`line ${line}: ${cause}`);
  }
}

/** @throws CsvError */
export function* csvRequests(text: string, sizeMax = SIZE_MAX): Generator<Request> {
  const layout = layoutOf(text);
  for (const row of rowsOf(text, layout.delimiter)) {
    const isRepeatedHeader = layout.headerLine > 0 && headerOf(row)?.sizeColumn === layout.sizeColumn;
    if (row.line <= layout.headerLine || isRepeatedHeader) continue;
    const request = requestOf(row, layout);
    if ((request.size ?? 0) > sizeMax)
      throw new CsvError(row.line, `the size ${request.size} is above the limit of ${sizeMax} bytes`);
    yield request;
  }
}

function layoutOf(text: string): Layout {
  const candidates = DELIMITERS.map((delimiter) => ({ delimiter, rows: firstRows(text, delimiter) }));
  const headed = candidates.flatMap(({ delimiter, rows }) => {
    // A row of data ends the search: a key may be named "key".
    const row = rows.find((each) => headerOf(each) !== undefined || isData(each));
    const header = row && headerOf(row);
    return header ? [{ delimiter, ...header }] : [];
  });
  const header = headed.find(({ sizeColumn }) => sizeColumn >= 0) ?? headed[0];
  if (header !== undefined) return header;
  const delimiter = candidates.find(({ rows }) => rows.some(isData))?.delimiter ?? ',';
  return { delimiter, headerLine: 0, sizeColumn: 0, idColumn: 1 };
}

const isData = ({ fields }: Row): boolean => fields.length > 1 && /^\d+(\.0+)?$/.test(fields[0] ?? '');

function headerOf({ line, fields }: Row): Omit<Layout, 'delimiter'> | undefined {
  if (fields.some((field) => /^\d/.test(field))) return undefined;
  const names = fields.map((field) => field.toLowerCase().replace(/[\s_()#-]/g, ''));
  const ids = names.flatMap((name, column) => (ID_NAME.test(name) ? [column] : []));
  // Beside a key, an `id` numbers the rows.
  const idColumn = ids.find((column) => names[column] !== 'id') ?? ids[0];
  if (idColumn === undefined) return undefined;
  return { headerLine: line, idColumn, sizeColumn: names.findIndex((name) => SIZE_NAME.test(name)) };
}

function requestOf({ line, fields }: Row, { idColumn, sizeColumn }: Layout): Request {
  const [id = '', size = ''] = [fields[idColumn], fields[sizeColumn]];
  const refuse = (cause: string): never => {
    throw new CsvError(line, `${cause}; rows are "size,id", unless a header names these columns`);
  };
  if (id === '') refuse(`${JSON.stringify(fields.join(' '))} has no id`);
  if (EXPONENT.test(id)) refuse(`the id ${id} was rounded by a spreadsheet`);
  if (sizeColumn < 0) return { id, size: undefined };
  // 1.000 is a thousand in some countries.
  const bytes = Number(EXPONENT.test(size) ? size : /^(\d+)(?:[.,]00?)?$/.exec(size.replace(/\s(?=\d{3})/g, ''))?.[1]);
  if (!Number.isInteger(bytes)) refuse(`the size ${JSON.stringify(size)} is not a whole number of bytes`);
  return { id, size: bytes };
}

function firstRows(text: string, delimiter: string): Row[] {
  const rows: Row[] = [];
  for (const row of rowsOf(text, delimiter)) if (rows.push(row) > ROWS_BEFORE_HEADER_MAX) break;
  return rows;
}

/** The rows, with quotes as in RFC 4180. Leaves out empty rows, comments and Excel's `sep=` line. */
function* rowsOf(text: string, delimiter: string): Generator<Row> {
  const field = new RegExp(`(?: *"((?:[^"]|"")*)" *|([^${delimiter}\\n]*))([${delimiter}\\n]|$)`, 'y');
  for (let line = 1; field.lastIndex < text.length; ) {
    const row = { line, fields: [] as string[] };
    const isNote = /^(# |sep=)/.test(text.slice(field.lastIndex, field.lastIndex + 4));
    for (let end = delimiter; end === delimiter; ) {
      const [, quoted, plain = '', after = ''] = field.exec(text) ?? [];
      row.fields.push((quoted?.replaceAll('""', '"') ?? plain).trim());
      if (quoted?.includes('\n')) line += quoted.split('\n').length - 1;
      end = after;
    }
    line += 1;
    if (row.fields.some((each) => each !== '') && (!isNote || headerOf(row) !== undefined)) yield row;
  }
}
