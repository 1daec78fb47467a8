import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ROOT } from '../../../bench/paths.js';
import { outdatedFiles, publish, RESULT } from '../../../bench/publish.js';
import { type Report, readReport } from '../../../src/bench/report/index.js';
import { around, contender, rateCase, reportOf, timeline } from '../../support/bench-report.js';

const README = readFileSync(join(ROOT, 'README.md'), 'utf8');
const REPORT = reportOf(
  [
    rateCase({ henge: around(3000), redis: around(1000), memcached: around(700) }),
    rateCase({ henge: around(4), redis: around(2) }, { id: 'p99', metric: 'p99', unit: 'ms', better: 'lower' }),
  ],
  { timelines: [timeline({ lostWrites: 12 })] },
);

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'henge-publish-'));
  writeFileSync(join(root, 'README.md'), README);
});
afterEach(() => rmSync(root, { recursive: true }));

const read = (path: string) => readFileSync(join(root, path), 'utf8');

async function published(report: Report): Promise<void> {
  writeFileSync(join(root, 'run.json'), JSON.stringify(report));
  await publish(join(root, 'run.json'), root);
}

test('the page and the README have the losses before the wins, and the lost writes', async () => {
  await published(REPORT);
  for (const page of [read('docs/performance.md'), read('README.md')]) {
    expect(page).toMatch(
      /4 ms \| redis \| 2 ms \| 2.00 × worse.*3,000 calls\/s \| redis \| 1,000 calls\/s \| 3.00 × b/s,
    );
    expect(page).toContain('| kill | henge | 0 | 0 | 12 | 2 ms | 5 ms (2.50 ×) |');
  }
  expect(read('docs/performance.md')).toContain('memcached: 700');
  expect(read('docs/performance.svg')).toMatch(/<rect class="loss".*2.00 × worse.*<rect class="win"/s);
});

test('the README keeps all its other text', async () => {
  await published(REPORT);
  const withoutFigures = (text: string) => text.replace(/<!-- Generated.*end -->/s, '');
  expect(withoutFigures(read('README.md'))).toBe(withoutFigures(README));
});

test('the stored result is the run without the paths of its output', async () => {
  await published({ ...REPORT, command: `${REPORT.command} --json /home/a b/run.json --html=x.html` });
  expect(await readReport(join(root, RESULT))).toEqual(REPORT);
});

test('an edited page is outdated until it is generated again', async () => {
  await published(REPORT);
  writeFileSync(join(root, 'README.md'), read('README.md').replace('2.00 × worse', '2.00 × better'));
  expect(await outdatedFiles(root)).toEqual(['README.md']);
  await publish(undefined, root);
  expect(await outdatedFiles(root)).toEqual([]);
});

test.each<[Report, string]>([
  [{ ...REPORT, isQuick: true }, 'a --quick run'],
  [{ ...REPORT, kind: 'soak' }, 'no result of compare'],
  [reportOf([rateCase({ henge: around(1) })]), 'no case compares Henge'],
])('an unfit result is refused, and nothing is written (%#)', async (report, cause) => {
  await expect(published(report)).rejects.toThrow(cause);
  expect([existsSync(join(root, 'docs')), existsSync(join(root, RESULT)), read('README.md')]).toEqual([
    false,
    false,
    README,
  ]);
});

test('names stay text', async () => {
  const name = '<b>|[a](b)\n# $& <!-- Generated: end -->';
  await published(
    reportOf([rateCase({ henge: around(1), redis: around(2) }, { title: name })], {
      contenders: [contender('henge'), contender('redis', { name })],
      notes: [name],
    }),
  );
  for (const path of ['docs/performance.md', 'docs/performance.svg', 'README.md'])
    expect(read(path)).not.toContain('<b>');
  expect(read('README.md')).toContain(String.raw`| \<b\>\|\[a\]\(b)\\u000a\# \$\& \<\!-- Generated: end --\> |`);
  expect(await outdatedFiles(root)).toEqual([]);
});
