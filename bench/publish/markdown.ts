/** Markdown from strings that must stay text. */
import { printable } from '../../src/bench/report/index.js';

/** Escapes markup, HTML, the start of a list, and addresses that GitHub would turn into links. */
export function plain(text: string): string {
  return printable(text)
    .trim()
    .replace(/[\\`*_[\]<>|&~$#!@]|(?<=\])\(|:(?=\/\/)|(?<=www)\.|^[-+=]|(?<=^\d+)[.)](?= )/gi, '\\$&');
}

export function bullets(items: readonly string[]): string {
  return items.map((item) => `- ${plain(item)}`).join('\n');
}

/** An empty string if there are no rows. */
export function table(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`;
  return [titles.map(plain), titles.map(() => '---'), ...rows.map((row) => row.map(plain))].map(line).join('\n');
}

/** Joins paragraphs, and leaves out empty ones. */
export function blocks(...parts: readonly string[]): string {
  return parts.filter((part) => part !== '').join('\n\n');
}

/** Content after its heading and introduction, which are left out with it if it is empty. */
export function introduced(introduction: string, content: string): string {
  return content === '' ? '' : blocks(introduction, content);
}
