/**
 * The parts of a shape, and prefixes with `*` in them. Separators and joiners are those of
 * native/store/usage/key_shape.h. A joiner divides only where that file has looked for ids: `shop.example/` is one
 * part, and `user-*-profile:` is three.
 */
const SEPARATOR = '(?:[:/{}|#?]|%2[Ff]|%3[AFaf])';
const JOINER = '[._\\- ,;=&([]';
const ENDING = `(?:${SEPARATOR}|${JOINER})`;

const PARTS = new RegExp(`[^]*?${SEPARATOR}|[^]+`, 'g');
const TOKENS = new RegExp(`[^]*?${JOINER}|[^]+`, 'g');
const LAST_SEPARATOR = new RegExp(`${SEPARATOR}$`);
const LAST_ENDING = new RegExp(`${ENDING}$`);
const FIRST_ENDING = new RegExp(`^${ENDING}`);
const STAR = new RegExp(`(?<=^|${ENDING})\\*(?=${ENDING})`);
const DATABASE = /^\(db\d+\):/;

/** Each part has its ending. */
export function partsOf(shape: string): string[] {
  return (shape.match(PARTS) ?? []).flatMap((part) =>
    isClosed(part) && !part.includes('*') ? part : (part.match(TOKENS) ?? []),
  );
}

/** Whether the part ends with a separator. */
export const isClosed = (part: string): boolean => LAST_SEPARATOR.test(part);
export const wordOf = (part: string): string => part.replace(LAST_ENDING, '');
export const endingAtStart = (text: string): string => FIRST_ENDING.exec(text)?.[0] ?? '';

/** A prefix as a report prints it, which may have `*` for ids and begin with a Redis database. */
export class GroupPattern {
  /** The part that nodes can compare with keys. */
  readonly literal: string;
  /** The text between the stars, without the database. */
  readonly pieces: readonly string[];
  readonly #start: RegExp;

  constructor(readonly text: string) {
    const pieces = text.split(STAR);
    this.literal = DATABASE.test(text) ? '' : (pieces[0] as string);
    this.pieces = text.replace(DATABASE, '').split(STAR);
    this.#start = new RegExp(`^${pieces.map((piece) => piece.replace(/\W/g, '\\$&')).join('[^:/{}|#?]*?')}`);
  }

  /** The shape with the pattern as its beginning; undefined if it does not fit. */
  apply(shape: string): string | undefined {
    const start = this.#start.exec(shape)?.[0];
    return start === undefined ? undefined : this.text + shape.slice(start.length);
  }
}
