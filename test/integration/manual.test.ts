/** The manual is true of the product: its links lead somewhere, its references are complete, and its recipes work. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../../bench/paths.js';
import { Henge } from '../../src/client/index.js';
import { scratch, TestDaemon } from '../support/daemon.js';

const read = (page: string): string => readFileSync(join(ROOT, page), 'utf8');
const matchesOf = (text: string, pattern: RegExp): string[] =>
  Array.from(text.matchAll(pattern), ([, one = '']) => one);
const DOCS = readdirSync(join(ROOT, 'docs')).filter((name) => name.endsWith('.md'));
const PAGES = ['README.md', 'CONTRIBUTING.md', 'CHANGELOG.md', ...DOCS.map((name) => `docs/${name}`)];

function exists(page: string, link: string): boolean {
  const [file, anchor] = link.split('#');
  const target = file ? join(dirname(page), file) : page;
  if (!existsSync(join(ROOT, target))) return false;
  const anchorOf = (heading: string) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-');
  return (
    anchor === undefined ||
    matchesOf(read(target), /^#+ (.+)$/gm)
      .map(anchorOf)
      .includes(anchor)
  );
}

test('every link leads to a page and a heading', () => {
  const links = PAGES.flatMap((page) =>
    matchesOf(read(page), /\]\((?!https?:)([^)\s]+)\)/g).map((link) => ({ page, link })),
  );
  expect(links.length).toBeGreaterThan(50);
  expect(links.filter(({ page, link }) => !exists(page, link))).toEqual([]);
});

test('the README lists every page', () => {
  expect(DOCS.filter((name) => !read('README.md').includes(`(docs/${name})`))).toEqual([]);
});

test('every error code is explained', () => {
  const codes = matchesOf(read('src/client/errors.ts'), /^ {2}([A-Z_]+): (?:true|false),$/gm);
  expect(codes).toContain('DEADLINE');
  expect(codes.filter((code) => !read('docs/errors.md').includes(`\`${code}\``))).toEqual([]);
});

test('every metric of a node is listed', async () => {
  using folder = scratch();
  await using node = await TestDaemon.start(folder.path);
  const names = matchesOf(await (await fetch(`${node.http}/metrics`)).text(), /^# TYPE (henge_\w+)/gm);
  expect(names).toContain('henge_up');
  expect(names.filter((name) => !read('docs/metrics.md').includes(`\`${name}\``))).toEqual([]);
});

test('the recipe for a lock works on a single default node', async () => {
  using folder = scratch();
  await using node = await TestDaemon.start(folder.path);
  await using cache = await Henge.connect({ seeds: node.address });
  const recipe = matchesOf(read('docs/client.md'), /^```ts\n(.*?)^```/gms).find((code) => code.includes('makeReport'));
  const follow = new Function('cache', 'makeReport', `return (async () => { ${recipe} })()`);
  const holders: unknown[] = [];
  await follow(cache, async () => holders.push(await cache.get('lock:report')));
  expect([...holders, await cache.get('lock:report')]).toEqual(['me', undefined]);
});
