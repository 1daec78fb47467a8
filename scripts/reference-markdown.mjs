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
