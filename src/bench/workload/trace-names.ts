/**
 * What the names and the cells of a trace's columns mean. A name is plain (`key`, `size`), or one that logs and exports
 * use (`request_uri`, `body_bytes_sent`, `EdgeResponseBytes`). Plain names win.
 */
import { parseSize, ungrouped } from '../../formats/units.js';

const PLAIN_KEY = /^((obj|object|item|block|cache)?(id|key)|lbn|lba|url)$/;
const PLAIN_SIZE = /^(obj|object|item|value)?(size|bytes|length|len)(b|bytes)?$/;
/** Tested on the words of a name, the best first. */
const KEYS = [
  /(?<!(api|access|secret) )\bkey( name| hash)?$/,
  /^(?!.*\b(refer+er|redirect)\b).*\b(url|uri)( stem)?$/,
  /\bpath( query)?$/,
  /^(http )?(request|object|obj|item|resource|file|filename|page)( name| line| hash)?$/,
];
/** Keys that may lack the query, and the columns in which logs put it. */
const PATH = /\b(url|uri|path)( stem)?$/;
const QUERY = /(?<!path )\b(args|query( ?string| params)?|qs)$/;
const SIZE = /(size|bytes?|length|\blen|\bsz|\b[km]i?b)\b/;
/** Sizes of other things than the value. */
const OTHER_SIZE = /\b(key|keysize|request|req|received|recv|cs|headers?|batch|queue|range)\b|bytes in$/;
const BODY_SIZE = /\b(body|content|value|val|object|obj|payload)/;
const UNIT = /\b([km])(i?b|bytes)\b/;
/** What logs and databases write for a response without a body. */
const NO_SIZE = /^(|-|null|n\/a|na|nan|none|\\N)$/i;

export const EXPONENT = /^\d(\.\d+)?E\+\d+$/i;

export const plainName = (name: string): string => name.toLowerCase().replace(/[\s_()#-]/g, '');

/** `ClientRequestURI` and `$client_request_uri` are `client request uri`. Empty if the text cannot be a name. */
function wordsOf(name: string): string {
  if (!/^[a-z$#@_][\w .()[\]-]*$/i.test(name)) return '';
  const split = name.replace(/\b([KM])iB\b/, '$1B').replace(/([a-z])([A-Z][a-zA-Z])/g, '$1 $2');
  return (split.toLowerCase().match(/[a-z\d]+/g) ?? []).join(' ');
}

const columnsWhere = (names: readonly string[], isMeant: (name: string) => boolean): number[] =>
  names.flatMap((name, column) => (isMeant(name) ? [column] : []));

export const plainKeyColumns = (names: readonly string[]): number[] =>
  columnsWhere(names, (name) => PLAIN_KEY.test(plainName(name)));

export const plainSizeColumn = (names: readonly string[]): number =>
  names.findIndex((name) => PLAIN_SIZE.test(plainName(name)));

/** The best first. */
export const loggedKeyColumns = (names: readonly string[]): number[] =>
  KEYS.flatMap((pattern) => columnsWhere(names, (name) => pattern.test(wordsOf(name))));

/** The column with the queries that belong to the paths in `keyColumn`, or -1. */
export const queryColumnOf = (names: readonly string[], keyColumn: number): number =>
  PATH.test(wordsOf(names[keyColumn] ?? '')) ? names.findIndex((name) => QUERY.test(wordsOf(name))) : -1;

export const loggedSizeColumns = (names: readonly string[]): number[] =>
  columnsWhere(names, (name) => SIZE.test(wordsOf(name)) && !OTHER_SIZE.test(wordsOf(name)));

/** A log may have the size of a response with and without its headers. A cache stores the body. */
export const isBodySize = (name: string): boolean => BODY_SIZE.test(wordsOf(name));

/** `k` for `size (kB)`, `m` for `size_mb`, and else nothing. */
export const unitOf = (name: string): string => UNIT.exec(wordsOf(name))?.[1] ?? '';

export const isMissing = (cell: string): boolean => NO_SIZE.test(cell);

/** Undefined if the cell is not a size. `unit` is that of its column. */
export function bytesOf(cell: string, unit = ''): number | undefined {
  if (unit !== '') return parseSize(cell + unit) ?? (/[a-z]$/i.test(cell) ? parseSize(cell) : undefined);
  if (/^\d+$/.test(cell)) return Number(cell);
  if (/[a-z]$/i.test(cell)) return parseSize(cell);
  const digits = EXPONENT.test(cell)
    ? cell
    : /^(\d+)(?:[.,]00?)?$/.exec(ungrouped(cell.replace(/\s(?=\d{3})/g, '')))?.[1];
  return Number.isInteger(Number(digits)) ? Number(digits) : undefined;
}
