/** Tells the formats of a trace in text apart: an access log of nginx or Apache, JSON Lines, or else CSV. */
import { CsvError } from './csv.js';
import { type CsvOptions, type CsvTrace, checkSize, csvRequests, type Request } from './trace-csv.js';
import { jsonRequests } from './trace-json.js';

/** The common log format, perhaps after a virtual host. The combined format and most others add fields at its end. */
const LOG_LINE = /^(?:\S+ ){3,6}\[\d[^\]]*\] "((?:[^"\\]|\\.)*)" \d{3} (\d+|-)(?: |$)/;
const REQUEST_LINE = /^[A-Z-]+ (.+?)(?: HTTP\/[\d.]+)?$/;

/** @throws CsvError, also while the requests are read */
export function textRequests(text: string, options: CsvOptions = {}): CsvTrace {
  if (/^\s*(\[\s*\{\s*"|\{ *\n\s*")/.test(text))
    throw new CsvError(1, 'this is one JSON document; a trace in JSON is JSON Lines, with one object on each line');
  if (/^\s*\{ *"/.test(text)) return jsonRequests(text, options);
  if (!LOG_LINE.test(/\S.*/.exec(text)?.[0] ?? '')) return csvRequests(text, options);
  const { key, size } = options.columns ?? {};
  const hasSizes = size === undefined;
  if (key === undefined && (hasSizes || size.toLowerCase() === 'none')) {
    return {
      columns: `keys from the paths and queries of an access log${hasSizes ? ', sizes from its body bytes' : ''}`,
      warnings: [],
      [Symbol.iterator]: () => loggedRequests(text, hasSizes, options.sizeMax),
    };
  }
  const trace = csvRequests(text, options);
  const warning = 'this access log is split at its spaces; remove "columns" to read its paths and body bytes';
  return { ...trace, warnings: [...trace.warnings, warning] };
}

function* loggedRequests(text: string, hasSizes: boolean, sizeMax: number | undefined): Generator<Request> {
  for (const [at, line] of text.split('\n').entries()) {
    if (line.trim() === '') continue;
    const [, request, bytes] = LOG_LINE.exec(line.trim()) ?? [];
    if (request === undefined)
      throw new CsvError(at + 1, 'it is not in the common or combined log format; correct or remove the line');
    // Servers also log connections that sent nothing, or no HTTP.
    const id = REQUEST_LINE.exec(request)?.[1];
    if (id === undefined) continue;
    const size = hasSizes && bytes !== '-' ? Number(bytes) : undefined;
    checkSize(at + 1, size, sizeMax);
    yield { id, size };
  }
}
