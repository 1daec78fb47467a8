/** The HTML report of a benchmark, opened from a file in a real browser. */
// @module-tag slow
import { writeFileSync } from 'node:fs';
import type { Browser, BrowserContextOptions } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { renderHtml } from '../../src/bench/html/index.js';
import type { Curve, Report } from '../../src/bench/report/index.js';
import { around, contender, rateCase, reportOf, timeline } from '../support/bench-report.js';
import { complaintsOf, hasChromium, launchChromium, overflowOf, pixelsOf, valuesAt } from '../support/browser.js';

const LATENCY = { label: 'latency', unit: 'ms', scale: 'log' } as const;

function curve(kind: Curve['kind'], xs: number[], ys: Record<string, number[]>, changes: Partial<Curve> = {}): Curve {
  const series = Object.entries(ys).map(([id, values]) => ({
    contender: id,
    points: values.map((value, index) => [xs[index] ?? 0, value] as const),
  }));
  return { id: kind, kind, title: kind, x: { label: 'load', unit: 'calls/s' }, y: LATENCY, series, ...changes };
}

const samples = [0, 1, 2].map((second) => ({ atMs: second * 1_000, calls: 900, failed: second, p50Ms: 1, p99Ms: 4 }));

const COMPARISON = reportOf(
  [
    rateCase({ redis: around(100_000), henge: around(200_000) }),
    rateCase({ redis: around(8), henge: around(12) }, { id: 'cpu', metric: 'cpuPerCall', unit: 'µs', better: 'lower' }),
    rateCase({ redis: [90], henge: [91] }, { id: 'size', metric: 'bytesPerItem', unit: 'bytes', isExact: true }),
  ],
  {
    curves: [
      curve('percentiles', [50, 99, 99.9], { henge: [0.2, 1, 3], redis: [0.4, 2, 7] }),
      curve('load', [1_000, 2_000, 4_000], { henge: [1, 2, 3], redis: [1, 50] }),
      curve('hitRatio', [16, 32], { henge: [61, 82] }, { y: { label: 'hits', unit: '%' } }),
    ],
    timelines: [timeline({ samples }), timeline({ id: 'r', contender: 'redis', samples, lostWrites: 37 })],
    skipped: [{ name: 'Valkey', reason: 'it is not installed', install: 'micromamba install valkey' }],
  },
);

describe.skipIf(!hasChromium('the HTML report'))('the HTML report', () => {
  const folder = scratch();
  let browser: Browser;
  let files = 0;

  beforeAll(async () => {
    browser = await launchChromium();
  });

  afterAll(async () => {
    await browser?.close();
    folder[Symbol.dispose]();
  });

  async function open(report: Report, options: BrowserContextOptions = {}) {
    const path = `${folder.path}/${files++}.html`;
    writeFileSync(path, renderHtml(report));
    const page = await browser.newPage(options);
    const complaints = complaintsOf(page, `file://${path}`);
    await page.goto(`file://${path}`);
    const titles = () => page.locator('section:not(#verdict) h2').allTextContents();
    const chart = (name: string) => page.getByRole('img', { name, exact: true });
    const text = async () => (await page.locator('main').allInnerTexts()).join().replaceAll(/\s+/g, ' ');
    return { page, complaints, text, titles, chart, [Symbol.asyncDispose]: () => page.close() };
  }

  it('begins with the losses, and draws every chart without a request', async () => {
    await using shown = await open(COMPARISON);
    const { page } = shown;
    expect(await page.locator('h2').first().textContent()).toContain('loses 1 of 3');
    expect(await page.locator('.findings').first().textContent()).toMatch(/behind1\s*sessions: cpu1\.50 × worse/);
    expect(await shown.titles()).toEqual([
      ...['Throughput', 'Latency percentiles', 'Latency against load', 'CPU per call', 'Memory per item'],
      ...['Hit ratio against memory', 'A node is killed', 'Method'],
    ]);
    expect(await page.locator('canvas').count()).toBe(3 + 2 * 3);
    expect(await page.content()).toMatch(/Contains uPlot.*Permission is hereby granted/s);
    expect(shown.complaints).toEqual([]);
  });

  const against = (copies: number, notes: string[] = []) =>
    reportOf([rateCase({ henge: around(9_000), redis: around(8_000) })], {
      kind: 'cluster',
      contenders: [contender('henge', { nodes: 3, copies: 2 }), contender('redis', { nodes: 1, copies })],
      notes,
    });

  it('leads with the missed limits, and not with those that held', async () => {
    const missed = [
      'henge: Threshold missed: p99 is 4 ms, and --max-p99 is 2.5 ms.',
      'redis: Threshold missed: 9 of 90 operations failed or never started, and --max-failures allows 0.',
    ];
    const held = 'henge: Threshold held: 0 of 90 operations failed or never started, and --max-failures allows 0.';
    await using shown = await open(against(1, [held, ...missed]), { viewport: { width: 340, height: 700 } });
    const sentences = await shown.page.locator('h2').first().locator('.sentence').allTextContents();
    expect(sentences).toEqual([...missed, 'henge served 9,000 calls/s. ', 'redis served 8,000 calls/s.']);
    expect(await overflowOf(shown.page)).toBe(0);
  });

  it.for([
    [1, 'one copy'],
    [2, '2 copies'],
    [0, 'an unknown number of copies'],
  ] as const)("states each side's copies beside the result, if the rival has %i", async ([copies, words]) => {
    await using shown = await open(against(copies));
    const verdict = await shown.page.locator('#verdict').innerText();
    expect(verdict).toContain(`henge keeps 2 copies of each item. redis keeps ${words} of each item.`);
    expect(await shown.text()).toContain(`nodes 1 copies ${copies || 'unknown'}`);
  });

  it('shows values under the pointer, and says where a shorter line ends', async () => {
    await using shown = await open(COMPARISON);
    expect(await valuesAt(shown.chart('percentiles'), 0)).toEqual(['p50', 'henge200 µs', 'redis400 µs']);
    expect(await valuesAt(shown.chart('load'), 1)).toEqual([
      '4,000 calls/s',
      'henge3 ms',
      'redis50 ms at 2,000 calls/s',
    ]);
    expect(await valuesAt(shown.chart('redis: failed calls'), 1)).toEqual(['2 s', 'failed calls2']);
  });

  it('follows a narrow window and the dark scheme', async () => {
    await using shown = await open(COMPARISON);
    const canvas = shown.chart('load').locator('canvas');
    const light = await pixelsOf(canvas);
    await shown.page.emulateMedia({ colorScheme: 'dark' });
    await expect.poll(() => pixelsOf(canvas), { timeout: 20_000 }).not.toBe(light);
    await shown.page.setViewportSize({ width: 340, height: 700 });
    await expect.poll(() => overflowOf(shown.page), { timeout: 20_000 }).toBe(0);
  });

  it('has all figures, the spread and the method without JavaScript', async () => {
    await using shown = await open(COMPARISON, { javaScriptEnabled: false });
    const text = await shown.text();
    const figures = ['200,000 calls/s spread 4 %', 'p99.9 3 ms 7 ms', 'lost writes 37', '2.00 s 900 2 1 ms 4 ms'];
    for (const part of [...figures, 'Test CPU', 'v22.0.0', 'Calls in flight 64', 'micromamba install valkey']) {
      expect(text).toContain(part);
    }
  });

  it('gives a product one color, with one copy and with two', () => {
    const contenders = ['redis/1', 'henge/1', 'redis/2', 'henge/2'].map((id) =>
      contender(id, { server: id.slice(0, 5) }),
    );
    const rounds = Object.fromEntries(contenders.map(({ id }, index) => [id, around(9 - index)]));
    const bars = renderHtml(reportOf([rateCase(rounds)], { contenders })).matchAll(/%; background: var\(--look-(\d)/g);
    expect(Array.from(bars, ([, look]) => look)).toEqual(['1', '0', '1', '0']);
  });

  it('keeps names from files as text, in the page and in the charts', async () => {
    const name = `</script><!--"'><em>&amp;${'long'.repeat(40)}</em>`;
    const axis = { label: name, unit: name };
    const pairs = { [name]: name };
    const report = reportOf([rateCase({ henge: around(1), [name]: around(2) }, { id: name, unit: name })], {
      at: name,
      command: name,
      machine: { cpu: name, cores: 1, memoryBytes: 1, system: name },
      contenders: [contender('henge'), contender(name, { settings: pairs })],
      versions: pairs,
      settings: pairs,
      notes: [name],
      skipped: [{ name, reason: name, install: name }],
      curves: [curve('load', [1, 2], { [name]: [3, 4] }, { title: name, x: axis })],
      timelines: [timeline({ event: name, contender: name, label: name, marks: [{ atMs: 0, label: name }] })],
    });
    await using shown = await open(report, { viewport: { width: 340, height: 700 } });
    expect(await valuesAt(shown.chart(name), 0)).toEqual([`1 ${name}`, `${name}3 ms`]);
    expect(await shown.page.locator('header code').textContent()).toBe(name);
    expect(await shown.page.locator('em').count()).toBe(0);
    expect(await shown.page.locator('script').count()).toBe(1);
    expect(await overflowOf(shown.page)).toBe(0);
    expect(shown.complaints).toEqual([]);
  });

  it('leaves out what a run of Henge alone has not measured, and copes with zeros and single points', async () => {
    const curves = [curve('drift', [0], { henge: [0] }), curve('load', [], { henge: [] })];
    await using shown = await open(reportOf([rateCase({ henge: [0, 0, 0] })], { kind: 'soak', curves }));
    expect(await shown.titles()).toEqual(['Drift', 'Throughput', 'Method']);
    expect(await shown.text()).not.toMatch(/NaN|undefined|Infinity|behind|ahead/);
    expect(shown.complaints).toEqual([]);
  });
});
