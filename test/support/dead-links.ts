/** Finds the links, images and anchors that lead nowhere in the Markdown pages below a folder. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Inline links and images, definitions of references, and attributes of HTML. */
const LINKS = [/\]\(([^)\s]+)[^)]*\)/g, /^\[[^\]]+\]: +(\S+)/gm, /<\w+ [^>]*?(?:href|src)="([^"]+)"/g];

const matchesOf = (text: string, pattern: RegExp) => Array.from(text.matchAll(pattern), ([, one = '']) => one);
const proseOf = (path: string) => readFileSync(path, 'utf8').replace(/^ *```.*?^ *```/gms, '');

/** `links` counts all that have no scheme; each dead one is `page: link`. */
export function linksBelow(folder: string): { links: number; dead: string[] } {
  const pages = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.md'));
  const links = pages.flatMap((page) => {
    const prose = proseOf(join(folder, page)).replace(/`[^`\n]*`/g, '');
    const targets = LINKS.flatMap((pattern) => matchesOf(prose, pattern));
    return targets.filter((link) => !/^[a-z]+:/.test(link)).map((link) => ({ page, link }));
  });
  const anchors = new Map(pages.map((page) => [page, anchorsOf(proseOf(join(folder, page)))]));
  const dead = links.filter(({ page, link }) => {
    const [file, anchor] = decodeURI(link).split('#');
    const target = file ? join(dirname(page), file) : page;
    if (target.startsWith('..') || !existsSync(join(folder, target))) return true;
    return anchor !== undefined && anchors.get(target)?.has(anchor) === false;
  });
  return { links: links.length, dead: dead.map(({ page, link }) => `${page}: ${link}`) };
}

/** Those of HTML elements, and those that GitHub gives the headings. It numbers equal ones. */
function anchorsOf(prose: string): Set<string> {
  const anchors = new Set(matchesOf(prose, /<a (?:id|name)="([^"]+)"/g));
  for (const heading of matchesOf(prose, /^#+ (.+)$/gm)) {
    const plain = heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-');
    let anchor = plain;
    for (let count = 1; anchors.has(anchor); count++) anchor = `${plain}-${count}`;
    anchors.add(anchor);
  }
  return anchors;
}
