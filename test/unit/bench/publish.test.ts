import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { bottleneckNote } from '../../../bench/compare/apps/bottleneck.js';
import { mergeFiles } from '../../../bench/merge.js';
import { outdatedFiles, publish, RESULT } from '../../../bench/publish.js';
import { ROOT } from '../../../rig/paths.js';
import { type Case, type Report, readReport } from '../../../src/bench/report/index.js';
import { around, contender, rateCase, reportOf, timeline } from '../../support/bench-report.js';

const README = readFileSync(join(ROOT, 'README.md'), 'utf8');
const NODE = 'v24.1.0';
const REPORT = reportOf(
  [
    rateCase({ henge: around(3000), redis: around(1000), memcached: around(700) }),
    rateCase({ henge: around(4), redis: around(2) }, { id: 'p99', metric: 'p99', unit: 'ms', better: 'lower' }),
  ],
  { timelines: [timeline({ lostWrites: 12 })], versions: { node: NODE } },
);

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'henge-publish-'));
  writeFileSync(join(root, 'README.md'), README);
});
afterEach(() => rmSync(root, { recursive: true }));

const read = (path: string) => readFileSync(join(root, path), 'utf8');

async function published(report: Report, node = NODE): Promise<void> {
  writeFileSync(join(root, 'run.json'), JSON.stringify({ ...report, versions: { ...report.versions, node } }));
  await publish(join(root, 'run.json'), root);
}

test('the page has the losses before the wins, their intervals, and the lost writes', async () => {
  await published(REPORT);
  const page = read('docs/reference/performance.md');
  expect(page).toMatch(
    /4 ms \| 2 ms, redis \| 0.50 \| 0.50 to 0.50.*3,000 calls\/s \| 1,000 calls\/s, redis \| 3.00 \| /s,
  );
  expect(page).toContain('| kill | henge | 0 | 0 | 12 | 2 ms | 5 ms |');
  expect(read('docs/reference/performance.svg')).toMatch(/<g class="loss".*2.00 × worse.*<g class="win"/s);
});

const MEMORY = contender('memory', { isBaseline: true });
const appCase = (workload: string, metric: string, rounds: Case['rounds'], changes: Partial<Case> = {}) =>
  rateCase(rounds, { id: `${workload}/${metric}`, workload, metric, title: `${workload}: ${metric}`, ...changes });

test('the README has one Redis beside Redis Cluster, each with its best client, and the worst loss', async () => {
  const failed = { title: 'failed writes', unit: '', better: 'lower' } as const;
  const deployed = { henge: around(8), 'redis/one': around(10), 'redis/slow': around(2), redis: around(4) };
  const cases = [
    ...REPORT.cases,
    appCase('kill', 'failedWrites', { henge: [0, 0, 0, 0, 2], redis: around(4000) }, failed),
    appCase('objects/1x1', 'rate', { henge: around(3), 'redis/one': around(1), memcached: around(2) }),
    appCase('express-deployed', 'rate', deployed),
  ];
  const contenders = [...REPORT.contenders, contender('redis/one', { nodes: 1 }), contender('redis/slow')];
  await published({ ...REPORT, cases, contenders });
  const block = /<!-- Generated.*end -->/s.exec(read('README.md'))?.[0] ?? '';
  expect(block.match(/^\|.*/gm)?.slice(2)).toEqual([
    '| express-deployed: rate | 8 calls/s | 10 calls/s | 4 calls/s |',
    '| objects/1x1: rate | 3 calls/s | 1 calls/s |  |',
    '| failed writes | 0 (at most 2) |  | 4,000 |',
  ]);
  expect(block).toContain('worst result of all is "sessions: p99", 2.00 × worse than redis.');
});

test('the README marks unclear differences, and cases that the app did not limit', async () => {
  const ids = ['node-redis', 'ioredis-auto'].map((client) => `redis/${client}/1x2/app`);
  const rounds = Object.fromEntries(['henge', ...ids].map((id) => [id, around(50)]));
  const cases = ['', '/bursts', '/near'].map((kind) => appCase(`express-deployed${kind}`, 'rate', rounds));
  const contenders = [contender('henge'), ...ids.map((id) => contender(id, { nodes: 1 }))];
  const note = bottleneckNote('express-deployed/near', [{ name: 'Henge', rounds: [{ app: 0.5, others: [1] }] }]);
  await published({ ...REPORT, cases, contenders, notes: [note ?? ''] });
  expect(read('README.md')).toContain('bursts: rate | 50 calls/s | 50 calls/s ‡ |');
  expect(read('README.md')).toContain('near: rate † |');
  expect(read('docs/reference/performance.md')).toContain('| express-deployed/near | 100 % against 50 % for Henge |');
});

test('a real call has one row for each form, with the floor, which is no peer', async () => {
  const cpu = { unit: 'µs', better: 'lower', copies: 1 } as const;
  const cases = [
    appCase('calls/hit', 'rate', { henge: around(200), redis: around(100), memory: around(900) }, { copies: 1 }),
    appCase('calls/hit', 'cpuPerCall', { henge: around(8), redis: around(4), memory: around(1) }, cpu),
    appCase('calls-deployed/hit', 'rate', { henge: around(50), redis: around(50) }),
  ];
  await published({ ...REPORT, cases, contenders: [...REPORT.contenders, MEMORY] });
  const page = read('docs/reference/performance.md');
  expect(page).toContain(
    '| calls/hit | 200 against 100 calls/s: 2.00 × better | 8 against 4 µs: 2.00 × worse | 900 calls/s; 1 µs |',
  );
  expect(page).toMatch(
    /### Deployed.*\| calls-deployed\/hit \| 50 against 50 calls\/s: no difference \(1.00 ×\) \|\n/s,
  );
  expect(page).toMatch(/## Where Henge loses.*calls\/hit: cpuPerCall.*## Real calls/s);
});

test('a failure is published without its command or port', async () => {
  const cause = 'Command failed: redis-cli -p 28123\nERR';
  const notes = [`The part "join" failed and is missing: ${cause}`, `A contender dropped out of "rows". ${cause}`];
  await published({ ...REPORT, notes });
  const page = read('docs/reference/performance.md');
  expect(page).toMatch(/^- The part "join" failed and is missing\.$.*^- A contender dropped out of "rows"\.$/ms);
  expect(page + read(RESULT)).not.toContain('28123');
});

test.each([
  [{ henge: '1.0.0 (aaa)', node: 'v26.0.0' }, `mixes runs of node ${NODE} and v26.0.0`],
  [{ henge: '1.0.0 (aaa)', node: NODE }, undefined],
])('a merged result is published only if all its runs have one version of Node: %j', async (versions, refusal) => {
  const [base, later] = [join(root, 'base.json'), join(root, 'later.json')];
  writeFileSync(base, JSON.stringify({ ...REPORT, versions: { henge: '1.0.0 (aaa)', node: NODE } }));
  writeFileSync(later, JSON.stringify({ ...REPORT, versions }));
  const publishing = published(await mergeFiles(base, later));
  await (refusal ? expect(publishing).rejects.toThrow(refusal) : publishing);
  expect(existsSync(join(root, RESULT))).toBe(refusal === undefined);
});

test('the page names the parts that are from another build', async () => {
  const [base, later] = [join(root, 'base.json'), join(root, 'later.json')];
  writeFileSync(base, JSON.stringify({ ...REPORT, versions: { henge: '1.0.0 (aaa)', node: NODE } }));
  const head = { command: 'compare --only next,join', versions: { henge: '1.0.0 (bbb)', node: NODE } };
  writeFileSync(later, JSON.stringify({ ...REPORT, ...head }));
  await published(await mergeFiles(base, later));
  expect(read('docs/reference/performance.md')).toContain(
    'of next, join are from Henge 1.0.0 (bbb); the full run used 1.0.0 (aaa).',
  );
});

test('deployed peers stand side by side, each with its best client', async () => {
  const clients = ['slow', 'fast'].map((client) => contender(client, { server: 'cluster', client }));
  const cases = [
    appCase('calls-deployed/hit', 'rate', {
      henge: around(50),
      redis: around(100),
      slow: around(10),
      fast: around(25),
    }),
    appCase('calls-deployed/near', 'rate', { henge: around(50), redis: around(50) }),
  ];
  await published({ ...REPORT, cases, contenders: [...REPORT.contenders, ...clients] });
  const page = read('docs/reference/performance.md');
  expect(page).toContain('| throughput | Henge | against redis | against cluster |');
  expect(page).toContain('hit | 50 calls/s | 100 calls/s: 2.00 × worse | 25 calls/s (fast): 2.00 × better |');
  expect(page).toContain('near | 50 calls/s | 50 calls/s: no difference (1.00 ×) |  |');
});

test('the goodput of writes stands in one table with the lag, whoever wins each', async () => {
  const cases = [
    appCase('goodput', 'goodput', { henge: around(50), redis: around(90) }, { unit: '%' }),
    appCase('goodput', 'lag', { henge: around(2), redis: around(8) }, { unit: 'ms', better: 'lower' }),
  ];
  await published({ ...REPORT, cases });
  expect(read('docs/reference/performance.md')).toContain(
    '| case | henge | redis |\n| --- | --- | --- |\n| goodput | 50 % | 90 % |\n| lag | 2 ms | 8 ms |',
  );
});

test('curves are drawn, even with a point that a logarithmic axis has no place for', async () => {
  const points = [0, 1, 30].map((ms, step) => [1_000 * step, ms] as const);
  const axes = { x: { label: 'Load', unit: 'calls/s' }, y: { label: 'p99', unit: 'ms', scale: 'log' } } as const;
  const curve = { id: 'load', kind: 'load', title: 'load', ...axes, series: [{ contender: 'henge', points }] } as const;
  await published({ ...REPORT, curves: [curve] });
  expect(read('docs/reference/performance.md').match(/performance-\w+\.svg/g)).toEqual(['performance-load.svg']);
  expect(read('docs/reference/performance-load.svg')).toMatch(/<polyline [^>]*points="\d+,\d+ \d+,\d+"\/>\n<circle/);
});

test('the worst round of a kill is told apart from the median', async () => {
  const failed = { id: 'kill/failedWrites', title: 'failed writes', unit: '', better: 'lower' } as const;
  const kill = rateCase({ henge: [17, 6, 20, 13], redis: around(1000) }, failed);
  await published({ ...REPORT, cases: [kill], timelines: [timeline({ failedWrites: 20 })] });
  expect(read('docs/reference/performance.md')).toMatch(/worst round of the kill.*20 writes.*failed writes \| 15 /s);
});

test('calls that a rising load never sent are a table, and other failures stay notes', async () => {
  const stored = await readReport(join(ROOT, RESULT));
  const noteOf = (code: string) => `In "shop, 1 copy", Henge failed 1,200 of 9,000 calls of the rising load (${code}).`;
  await published({ ...stored, notes: [noteOf('NOT_STARTED'), noteOf('DEADLINE')] });
  const page = read('docs/reference/performance.md');
  expect(page).toContain('| shop, 1 copy | Henge | 1,200 | 9,000 |');
  expect(page).toContain(noteOf('DEADLINE'));
  expect(page).not.toContain('STARTED');
});

test('the page names a core by its number, and a build by its version alone', async () => {
  const henge = contender('henge', { server: 'Henge 0.1.0 (88f6375b)', settings: { 'Cores of the servers': '0' } });
  const contenders = [henge, ...REPORT.contenders.slice(1)];
  await published({ ...REPORT, contenders, versions: { henge: '0.1.0 (88f6375b)' } });
  expect(read('docs/reference/performance.md')).toContain('cores of the servers: core number 0');
  expect(read('docs/reference/performance.md') + read('README.md')).not.toContain('88f6375b');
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

test.each(['v20.20.2', 'v22.22.0', 'v8.0.0', ''])('new figures from Node "%s" are refused', async (node) => {
  await expect(published(REPORT, node)).rejects.toThrow('Node 24 or later');
  expect(existsSync(join(root, RESULT))).toBe(false);
});

test('the page names the version of Node above its figures', async () => {
  await published(REPORT, 'v26.3.0');
  expect(read('docs/reference/performance.md')).toMatch(/with Node v26\.3\.0.*## Results/s);
});

test('names stay text', async () => {
  const name = '<b>|[a](b)\n# $& <!-- Generated: end -->';
  await published(
    reportOf([rateCase({ henge: around(1), redis: around(2) }, { title: name })], {
      contenders: [contender('henge'), contender('redis', { name })],
      notes: [name],
    }),
  );
  for (const path of ['docs/reference/performance.md', 'docs/reference/performance.svg', 'README.md'])
    expect(read(path)).not.toContain('<b>');
  expect(read('README.md')).toContain(String.raw`"\<b\>\|\[a\]\(b)\\u000a\# \$\& \<\!-- Generated: end --\>"`);
  expect(await outdatedFiles(root)).toEqual([]);
});
