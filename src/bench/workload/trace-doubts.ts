/**
 * Checks that a trace's columns hold what they are taken for. Strong evidence against it is an error, and weak evidence
 * a warning, because a real trace of `size,id` must load however its sizes happen to fall.
 *
 * The usual mistake is a lost header, which puts times where sizes are expected. Times run in one direction, and give a
 * key another number whenever it comes again. Sizes do neither, and a file that is sorted by size does only the first.
 */
import { CsvError, type Row, widthOf } from './csv.js';
import { HOW_TO_CHOOSE, type Layout } from './trace-layout.js';
import { bytesOf, isMissing } from './trace-names.js';

/** September 2001 in seconds, or a gigabyte. Numbers above it are times if they are close to each other. */
const EPOCH_MIN = 1e9;
const GAP_SECONDS_MAX = 3_600;
const DATE = /^\[?(\d{1,4}[-/.]\w{1,3}[-/.]\d{1,4}|\d\d?:\d\d)/;
/** Five different sizes are in order by chance in one of 60 files. */
const STEPS_OF_TIME_MIN = 4;
/** Logs are written when requests end, so a row may be out of order by this share of the rows. */
const DISORDER = 0.05;
/** With fewer repeated keys, their sizes may agree or differ by chance. */
const REPEATS_MIN = 8;
const STATUS = /^(20[0-46]|30[1-478]|4[01]\d|42[29]|499|50[0-4])$/;

/** Warnings about the layout. @throws CsvError if its columns are most likely the wrong ones */
export function doubtsAbout(layout: Layout, needsSizes: boolean, sizeMax: number): string[] {
  const { header, sizeColumn, keyColumn, isAssumed, sample } = layout;
  if (isAssumed) return doubtsWithoutHeader(sample, needsSizes, sizeMax);
  const wide = header && sample.find((row) => widthOf(row) > header.fields.length);
  const unused = sizeColumn < 0 && needsSizes ? numberColumns(sample).filter((column) => column !== keyColumn) : [];
  const names = unused.map((column) => (header ? JSON.stringify(header.fields[column] ?? '') : `column ${column + 1}`));
  return [
    wide && `line ${wide.line} has more fields than the header; put quotes around fields that contain the delimiter`,
    names.length > 0 && `no column is known as a size; if ${names.join(' or ')} is one, ${HOW_TO_CHOOSE}`,
  ].filter((doubt) => typeof doubt === 'string');
}

function doubtsWithoutHeader(sample: readonly Row[], needsSizes: boolean, sizeMax: number): string[] {
  const [first] = sample;
  if (first === undefined) return [];
  const refuse = (what: string): never => {
    const cause = `there is no header, and column 1 looks like ${what}, not sizes (${JSON.stringify(first.fields[0])})`;
    throw new CsvError(first.line, `${cause}; ${HOW_TO_CHOOSE}`);
  };
  const width = sample.reduce((most, row) => Math.max(most, widthOf(row)), 0);
  // Without sizes it does not matter what the first of two columns is.
  if (!needsSizes && width <= 2) return [];
  const cells = sample.map(({ fields }) => fields[0] ?? '');
  const hasRival = numberColumns(sample).some((column) => column > 1);
  const order = orderOf(sample, hasRival, sizeMax);
  if (order === 'times' && (needsSizes || numberColumns(sample).includes(1))) refuse('times or row numbers');
  if (needsSizes && cells.every((cell) => STATUS.test(cell)) && cells.includes('200'))
    if (cells.some((cell) => !cell.endsWith('00'))) refuse('HTTP status codes');
  const doubt = [
    order === 'sorted' && 'column 1 is in order, as times are',
    isSwapped(sample) && 'the columns look like "id,size"',
    width > 2 && `the rows have ${width} columns`,
  ].find((each) => each !== false);
  return doubt ? [`there is no header, and ${doubt}; unless they begin with "size,id", ${HOW_TO_CHOOSE}`] : [];
}

/** `hasRival`: another column could be the size. */
function orderOf(sample: readonly Row[], hasRival: boolean, sizeMax: number): 'times' | 'sorted' | undefined {
  const cells = sample.map(({ fields }) => fields[0] ?? '');
  const numbers = cells.map((cell) => bytesOf(cell) ?? (cell === '' ? Number.NaN : Number(cell.replace(',', '.'))));
  const [first = 0] = numbers;
  const isNearFirst = (number: number) => Math.abs(number - first) <= numbers.length * GAP_SECONDS_MAX;
  const isEpoch = first > sizeMax || (first < 2 * EPOCH_MIN && numbers.length > 1 && numbers.every(isNearFirst));
  if (isEpoch && numbers.every((number) => number >= EPOCH_MIN)) return 'times';
  if (cells.every((cell, at) => Number.isNaN(numbers[at]) && DATE.test(cell))) return 'times';
  const rising = [numbers, numbers.toReversed()].find(isRising);
  if (rising === undefined) return undefined;
  const steps = new Set(numbers).size - 1;
  const [start = 0, end = 0] = [rising[0], rising.at(-1)];
  const { repeats, changes } = pairing(sample, 1, 0);
  const isFromZero = start <= 1 && sample.length > 2;
  const isCounter = isFromZero && end - start <= steps && (steps > 1 || start === 0);
  const isLong = steps >= STEPS_OF_TIME_MIN;
  if (isCounter || (changes > 0 && (isLong || isFromZero))) return 'times';
  if (hasRival && (start === 0 || (steps > 0 && start === 1))) return 'times';
  return steps > 1 && (changes > 0 || repeats < REPEATS_MIN) ? 'sorted' : undefined;
}

function isRising(numbers: readonly number[]): boolean {
  const slack = 1 + Math.floor(numbers.length * DISORDER);
  let highest = Number.NEGATIVE_INFINITY;
  return numbers.every((number, at) => {
    highest = Math.max(highest, numbers[at - slack] ?? highest);
    return number >= highest;
  });
}

/** How often a cell of the column `of` comes again, and how often it then has another cell in the column `beside`. */
function pairing(sample: readonly Row[], of: number, beside: number): { repeats: number; changes: number } {
  const last = new Map<string | undefined, string | undefined>();
  let changes = 0;
  for (const { fields } of sample) {
    if (last.has(fields[of]) && last.get(fields[of]) !== fields[beside]) changes++;
    last.set(fields[of], fields[beside]);
  }
  return { repeats: sample.length - last.size, changes };
}

/** A key decides its size, but a size does not decide the key. */
function isSwapped(sample: readonly Row[]): boolean {
  const [byFirst, bySecond] = [pairing(sample, 0, 1), pairing(sample, 1, 0)];
  const isDecided = byFirst.changes <= byFirst.repeats * DISORDER;
  return (
    isDecided && bySecond.changes >= Math.max(REPEATS_MIN, bySecond.repeats / 2) && numberColumns(sample).includes(1)
  );
}

/** The columns that could hold sizes. */
function numberColumns(sample: readonly Row[]): number[] {
  const isSize = (cell = '') => (bytesOf(cell) ?? EPOCH_MIN) < EPOCH_MIN;
  return [...(sample[0]?.fields.keys() ?? [])].filter(
    (column) =>
      sample.every(({ fields }) => isSize(fields[column]) || isMissing(fields[column] ?? '')) &&
      sample.some(({ fields }) => isSize(fields[column])),
  );
}
