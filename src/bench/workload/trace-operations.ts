/**
 * The columns of a trace with operations, TTLs and repeat counts. They are read only if the workload file chooses them.
 *
 *     Twitter, no header:  time, key, key size, value size, client, operation, TTL
 *     Meta:                op_time,key,key_size,op,op_count,size,cache_hits,ttl
 *
 * Both give TTLs in seconds, with 0 for none, and the size 0 for a read that missed. Other logs have a size in every
 * row, so a size means a hit only in Twitter's format, or if some read has the size 0.
 */
import { parseDuration } from '../../formats/units.js';
import { CsvError, type Row, widthOf } from './csv.js';
import { Omissions, type Request } from './request.js';
import { type Columns, chosen, columnName, isTwitter, type Layout, NO_COLUMN } from './trace-layout.js';
import { bytesOf, isMissing, plainName } from './trace-names.js';
import { isRead, OPERATION_KINDS, type OperationKind } from './workload.js';

/** The words of memcached, CacheLib, Redis, HTTP and YCSB. */
const WORDS: Partial<Record<OperationKind, string>> = {
  get: 'get gets getex getlease mget getmany read r head',
  set: 'set setlease setex psetex setnx mset add replace cas append prepend write w put post update insert',
  delete: 'delete del unlink remove purge',
  increment: 'increment decrement incr decr incrby decrby',
  touch: 'touch expire pexpire expireat pexpireat persist',
  getOrSet: 'getorset',
};
const KINDS = new Map(
  OPERATION_KINDS.flatMap((kind) => WORDS[kind]?.split(' ').map((word) => [word, kind] as const) ?? []),
);

export const kindNamed = (word: string): OperationKind | undefined => KINDS.get(plainName(word));

const ROLES = [
  { role: 'op', gives: 'operations', usual: /^(op|operation|optype|command|cmd)$/, atTwitter: 5 },
  { role: 'ttl', gives: 'TTLs', usual: /^ttl(m?s|secs?|seconds)?$/, atTwitter: 6 },
  { role: 'count', gives: 'repeats', usual: /^opcount$/, atTwitter: NO_COLUMN },
] as const;
const TTL_UNITS = [
  [/(ms|msecs?|millis|milliseconds|^pttl)$/, 1],
  [/min(ute)?s?$/, 60_000],
  [/hours?$/, 3_600_000],
] as const;
const IGNORED_NAMED_MAX = 20;

export class OperationColumns {
  readonly omissions = new Omissions();
  /** In the order of `ROLES`. */
  readonly #chosen: readonly number[];
  readonly #ttlUnitMs: number;
  readonly #isSizeHit: boolean;

  /** @throws CsvError */
  constructor(
    private readonly layout: Layout,
    private readonly columns: Columns,
    private readonly sizeColumn: number,
  ) {
    const { header, sample } = layout;
    const first = header ?? sample[0];
    this.#chosen = ROLES.map(({ role }) => (first ? chosen(columns[role] ?? 'none', header, first) : NO_COLUMN));
    const ttlName = plainName(header?.fields[this.#chosen[1] ?? NO_COLUMN] ?? '');
    this.#ttlUnitMs = TTL_UNITS.find(([name]) => name.test(ttlName))?.[1] ?? 1_000;
    const isMiss = (row: Row) =>
      isRead(kindNamed(row.fields[this.#chosen[0] ?? NO_COLUMN] ?? '')) && this.#bytesIn(row) === 0;
    this.#isSizeHit = isTwitter(sample) || sample.some(isMiss);
  }

  /** Such as `operations from column "op"`. */
  get used(): string[] {
    return this.#chosen.flatMap((column, at) =>
      column === NO_COLUMN ? [] : [`${ROLES[at]?.gives} from ${columnName(this.layout, column)}`],
    );
  }

  /** Names the columns that are not read, and says how to replay those that look like operations or TTLs. */
  get ignored(): string | undefined {
    const { header, sample, keyColumn, queryColumn, sizeColumn } = this.layout;
    const first = header ?? sample[0];
    const read = [keyColumn, queryColumn, sizeColumn, ...this.#chosen];
    const unread = [...Array(first ? widthOf(first) : 0).keys()].filter((column) => !read.includes(column));
    if (unread.length === 0) return undefined;
    const nameOf = (column: number) => header?.fields[column] ?? column + 1;
    const names = unread.slice(0, IGNORED_NAMED_MAX).map((column) => JSON.stringify(nameOf(column)));
    const more = unread.length > names.length ? ` and ${unread.length - names.length} more` : '';
    const choices = ROLES.flatMap(({ role, usual, atTwitter }) => {
      const column = unread.find((each) =>
        header ? usual.test(plainName(String(nameOf(each)))) : each === atTwitter && isTwitter(sample),
      );
      return column === undefined || this.columns[role] !== undefined ? [] : [`${role}: ${nameOf(column)}`];
    });
    const advice = `; to replay more than keys, add { ${choices.join(', ')} } to "columns" in a workload file`;
    return `Ignored columns: ${names.join(', ')}${more}${choices.length > 0 ? advice : ''}`;
  }

  /** @throws CsvError */
  *requestsOf(row: Row, { id, size }: Request): Generator<Request> {
    const [word, ttl = '', count = ''] = this.#chosen.map((column) =>
      column < 0 ? undefined : (row.fields[column] ?? ''),
    );
    const kind = word === undefined ? 'getOrSet' : kindNamed(word);
    const repeats = isMissing(count) ? 1 : wholeNumber(count);
    if (kind === undefined) return this.omissions.skip(word ?? '', repeats);
    if (repeats === undefined)
      throw new CsvError(
        row.line,
        `the count ${JSON.stringify(count)} is not a whole number; correct or remove the row`,
      );
    const bytes = size ?? this.#bytesIn(row);
    const isAbsent = bytes === 0 && kind !== 'set' && kind !== 'getOrSet';
    const isFound = this.#isSizeHit && isRead(kind) && bytes !== undefined;
    const ttlMs = this.#ttlMsOf(ttl, row.line);
    const request = {
      id,
      kind,
      ttlMs,
      size: isAbsent ? undefined : size,
      isHit: isAbsent ? false : isFound || undefined,
    };
    for (let made = 0; made < repeats; made++) yield request;
  }

  #bytesIn({ fields }: Row): number | undefined {
    const cell = fields[this.sizeColumn];
    return cell === undefined ? undefined : bytesOf(cell);
  }

  #ttlMsOf(cell: string, line: number): number {
    // Redis gives -1 and -2 for no TTL.
    if (isMissing(cell) || /^-[12](\.0+)?$/.test(cell)) return 0;
    // Three digits after a point may be thousands.
    const number = /^(0\.\d+|\d+\.(\d\d?|\d{4,}))$/.test(cell) ? Number(cell) : wholeNumber(cell);
    const ttlMs = number === undefined ? parseDuration(cell) : number * this.#ttlUnitMs;
    if (ttlMs !== undefined) return ttlMs;
    throw new CsvError(
      line,
      `the TTL ${JSON.stringify(cell)} is not clear; write it like 3600, or with a unit like 1h`,
    );
  }
}

const wholeNumber = (cell: string): number | undefined => (/\d$/.test(cell) ? bytesOf(cell) : undefined);
