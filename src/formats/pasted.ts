/**
 * Finds what wikis, chats and word processors put into text: typographic quotes and dashes, invisible characters and
 * markup. Names and prefixes may have any character, so nothing is replaced. Callers say what they understood.
 */

/** Nobody pastes more, and a running node must not search a huge file. */
const HINT_LINES_MAX = 10_000;
const INVISIBLE = /(?! )[\p{Cc}\p{Cf}\p{Z}]/gu;
const MARKS: readonly (readonly [RegExp, string])[] = [
  [/[\u00a0\u202f]/, 'a no-break space'],
  [/(?![ \t\n])[\p{Cc}\p{Cf}\p{Z}]/u, 'an invisible character'],
  [/[“”„‘‚«»]|’(?!\p{L})/u, 'a typographic quote'],
  [/(?<=\w)[\u2010-\u2015\u2212]|[\u2010-\u2015\u2212](?=\w)|^\s*[–—•]/, 'a typographic dash or bullet'],
  [/`/, 'a backtick of Markdown'],
  [/&(?:quot|amp|nbsp|lt|gt|#\d+);/, 'an HTML entity'],
];

export const pastedMarkIn = (text: string): string | undefined => MARKS.find(([mark]) => mark.test(text))?.[1];

/** Follows a word that is refused, and may look right. */
export function pastedNote(word: string): string {
  const mark = pastedMarkIn(word);
  return mark === undefined ? '' : ` (it has ${mark})`;
}

/** In quotes, with invisible characters written like `<U+200B>`. */
export function visibly(text: string): string {
  const codeOf = (character: string) => (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
  return `'${text.replace(INVISIBLE, (character) => `<U+${codeOf(character)}>`)}'`;
}

/** An addition to the message about a file that is refused; empty if nothing outside its comments looks pasted. */
export function pastedHint(text: string): string {
  const marks = text.split('\n', HINT_LINES_MAX).map((line) => pastedMarkIn(line.replace(/(^|[ \t])(#|\/\/).*/, '')));
  const at = marks.findIndex((mark) => mark !== undefined);
  return at < 0 ? '' : ` (line ${at + 1} has ${marks[at]}: type it again)`;
}
