/** The pieces of GitHub's Markdown that the references share. */

/** @param {string} text */
export const code = (text) => `\`${text}\``;

/**
 * @param {string[]} titles
 * @param {string[][]} rows
 */
export function table(titles, rows) {
  const cell = (text) => text.replace(/\s*\n\s*/g, ' ').replaceAll('|', '\\|');
  return [titles, titles.map(() => '---'), ...rows].map((row) => `| ${row.map(cell).join(' | ')} |`).join('\n');
}

/** Help is plain text, so nothing in it may count as Markdown. */
export function prose(text) {
  return text.replace(/[<*\\]|\](?=\()/g, '\\$&');
}

/**
 * Throws unless a table describes exactly the names that the source has.
 * @param {{ found: string[], described: string[], where: string }} names `where` is the place of the descriptions
 */
export function demandDescriptions({ found, described, where }) {
  const missing = found.filter((name) => !described.includes(name));
  if (missing.length > 0) throw new Error(`Describe ${missing.join(', ')} in ${where}`);
  const gone = described.filter((name) => !found.includes(name));
  if (gone.length > 0) throw new Error(`${where} describes ${gone.join(', ')}, which the source does not have`);
}
