/** The dashboard as people see it, with a real cluster and a real browser. */
// @module-tag slow
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import type { RebalanceStatus } from '../../src/cluster/index.js';
import type { SlotMap } from '../../src/daemon/http/slot-map.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { Henge } from '../../src/index.js';
import { slotOf } from '../../src/ring/index.js';
import { complaintsOf, hasChromium, launchChromium, overflowOf, pixelsOf, valuesAt } from '../support/browser.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';

describe.skipIf(!hasChromium('the dashboard'))('the dashboard', () => {
  const folder = scratch();
  let daemon: TestDaemon;
  let client: Henge;
  let browser: Browser;
  let page: Page;
  let complaints: string[];

  beforeAll(async () => {
    daemon = await TestDaemon.start(folder.path);
    client = await Henge.connect({ seeds: daemon.address });
    await client.setMany(Array.from({ length: 1_234 }, (_, i) => [`key-${i}`, i] as const));
    browser = await launchChromium();
    page = await browser.newPage();
    complaints = complaintsOf(page, daemon.http);
    await page.goto(`${daemon.http}/`);
  });

  afterAll(async () => {
    await browser?.close();
    await client?.close();
    await daemon?.[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  it('shows the cluster, its items and its node, without requests to other servers', { tags: ['smoke'] }, async () => {
    await page.getByText('epoch 1 · 1 node · one copy of each item · a coordinates').waitFor();
    await expect.poll(() => page.locator('#items').textContent()).toBe('1,234');
    const row = page.locator('#nodes tr');
    expect(await row.count()).toBe(1);
    expect(await row.textContent()).toContain(`a${daemon.address}defaultin16,3841,234`);
    expect(complaints).toEqual([]);
  });

  it('draws the current traffic, with values under the pointer', async () => {
    // The page shows the traffic between its last two samples, so the traffic goes on until it is seen.
    const ratio = async () => {
      await client.getMany(Array.from({ length: 1_000 }, (_, i) => `key-${i * 2}`));
      return page.locator('#ratio').textContent();
    };
    await expect.poll(ratio).toMatch(/^6[12]\.\d %$/);
    const latest = async () => {
      await client.get('key-0');
      return (await valuesAt(page.locator('#throughput'), 1)).join(' ');
    };
    await expect.poll(latest).toMatch(/^\d\d:\d\d:\d\d operations(?!0 )[\d.,]+ \/s$/);
    expect(await page.locator('#times').textContent()).toMatch(/^[\d.]+ [µm]s, [\d.]+ [µm]s$/);
  });

  it('leads with the cache, and shows keys as text', async () => {
    const keys = Array.from({ length: 100 }, (_, i) => `user:${i}`);
    await client.setMany([...keys, '<b>a&b+c</b>'].map((key) => [key, 'value'] as const));
    for (const key of keys.slice(0, 25)) await client.delete(key);
    await client.getMany(keys);
    const titles = await page.locator('h2:visible').allTextContents();
    expect(titles.slice(0, 3)).toEqual(['Hit ratio', 'Evictions per second', 'Misses by cause']);
    await expect.poll(() => page.locator('#groups').textContent()).toMatch(/user:.* %100 % deleted/);
    expect(await page.locator('#causes').textContent()).toMatch(/^absent~?9\d\.\d %expired~?0\.0 %/);
    for (const [key, state] of Object.entries({ 'user:1': 'deleted', '<b>a&b+c</b>': 'present' })) {
      await page.getByLabel('Explain a key').fill(key);
      await page.getByRole('button', { name: 'Explain' }).click();
      await expect.poll(() => page.locator('#explanation').textContent()).toContain(state);
    }
    expect(await page.locator('#explanation *').count()).toBe(0);
  });

  it('draws the hit ratio by memory', async () => {
    await using other = await browser.newPage();
    const curve = [0.25, 1, 4].map((memoryFactor, at) => ({ memoryFactor, hitRatio: (at + 1) / 4 }));
    const report = (await (await fetch(`${daemon.http}/v1/usage`)).json()) as object;
    const curveNotes = [{ code: 'quotas', text: 'no quotas' }];
    await other.route('**/v1/usage', (route) => route.fulfill({ json: { ...report, curve, curveNotes } }));
    await other.goto(`${daemon.http}/`);
    expect(await valuesAt(other.locator('#curve'), 0.5)).toEqual(['today', 'predicted hit ratio50 %']);
    expect(await other.locator('#curve-notes:visible').textContent()).toBe('no quotas');
  });

  it('shows quotas and tombstones', async () => {
    await using other = await browser.newPage();
    const limits = { minBytes: 2_048, maxBytes: null, minShare: null, maxShare: 0.3 };
    const quotas = [{ prefix: '<b>', ...limits, share: 0.25, items: 7, bytes: 70, evictedItems: 3, evictedBytes: 30 }];
    const report = (await (await fetch(`${daemon.http}/v1/usage`)).json()) as object;
    const json = { ...report, quotas, tombstones: { count: 5, memoryBytes: 200 } };
    await other.route('**/v1/usage', (route) => route.fulfill({ json }));
    await other.goto(`${daemon.http}/`);
    const cells = () => other.locator('#quotas td').allTextContents();
    await expect.poll(cells).toEqual(['<b>', '', '25.0 %', '2.0 KiB', '30 %', '70 B', '7', '3', '30 B']);
    expect(await other.locator('#usage-summary').textContent()).toContain('5 tombstones in 200 B');
  });

  it('shows what happened before it was opened', async () => {
    const later = await browser.newPage();
    let responses = 0;
    // A curve needs two samples. The page gets one, and the other is what the node has noted.
    await later.route('**/v1/cluster', (route) => (responses++ === 0 ? route.continue() : undefined));
    await later.goto(`${daemon.http}/`);
    expect((await valuesAt(later.locator('#throughput'), 1))[1]).toMatch(/^operations[\d.,]+ \/s$/);
    const [noted] = (await (await fetch(`${daemon.http}/v1/history`)).json()) as { agoMs: number; nodes: object }[];
    expect(noted?.nodes).toMatchObject({ a: { operations: expect.any(Number), refused: 0 } });
    await later.close();
  });

  it('shows who sends requests, and for which keys', async () => {
    await using shop = await Henge.connect({ seeds: daemon.address, name: 'shop' });
    const row = (id: string, text: string) => page.locator(`#${id} tbody tr`, { hasText: text }).first().waitFor();
    const seen = Promise.all([row('clients', 'shop127.0.0.1'), row('keys', '<b>hot</b>a'), row('slots', 'a')]);
    let isSeen = false;
    void seen.finally(() => {
      isSeen = true;
    });
    while (!isSeen) await shop.getMany(['<b>hot</b>', '<b>hot</b>', `cold-${Math.random()}`]);
    await seen;
  });

  it('escapes keys and names, and keeps their rates in view', async () => {
    await using other = await browser.newPage();
    const [name, rated] = [`a\u202e\x1b\n${'w'.repeat(60)}`, { node: 'henge-0.eu-central-1', requestsPerSecond: 1e5 }];
    const clients = [{ name, address: '2001:db8:85a3:8d3:1319:8a2e:370:7348', ...rated }];
    const json = { clients, keys: [{ key: name, ...rated }], slots: [{ slot: 1, ...rated }] };
    await other.route('**/v1/traffic', (route) => route.fulfill({ json }));
    await other.goto(`${daemon.http}/`);
    for (const table of [other.locator('#clients'), other.locator('#keys')]) {
      await expect.poll(() => table.textContent()).toContain('a\\xe2\\x80\\xae\\x1b\\x0aw');
      for (const width of [360, 1_000, 1_280]) {
        await other.setViewportSize({ width, height: 800 });
        expect(await table.evaluate((section) => section.scrollWidth - section.clientWidth)).toBe(0);
      }
    }
  });

  it('shows lost writes as trouble, and the nodes above the keys', async () => {
    await using other = await browser.newPage();
    const view = (await (await fetch(`${daemon.http}/v1/cluster`)).json()) as object;
    const findings = [{ level: 'warning', code: 'writes-lost', nodes: [], text: 'lost\u202e' }];
    await other.route('**/v1/cluster', (route) => route.fulfill({ json: { ...view, findings } }));
    await other.goto(`${daemon.http}/`);
    await expect.poll(() => other.locator('#trouble').textContent()).toBe('lost\\xe2\\x80\\xae');
    expect(await other.locator('tbody').first().getAttribute('id')).toBe('nodes');
  });

  it('tells a client without a name from a node', async () => {
    const clients = async () => {
      await client.get('key-0');
      return page.locator('#clients').textContent();
    };
    await expect.poll(clients).toContain(`unnamed, pid ${process.pid}`);
  });

  it('shows one node alone, by the address of the page', async () => {
    expect(await page.locator('#node').isHidden()).toBe(true);
    await page.getByRole('link', { name: 'a', exact: true }).click();
    await page.locator('#node').getByText(daemon.address).waitFor();
    expect(page.url()).toBe(`${daemon.http}/#a`);
    await page.getByRole('link', { name: 'all nodes' }).click();
    await page.locator('#node').waitFor({ state: 'hidden' });
  });

  it('pauses and resumes moves of data, and shows that only while they are paused', async () => {
    const moving = page.locator('#moving');
    expect(await moving.isHidden()).toBe(true);
    await page.getByText('Pause moves of data').click();
    await moving.getByText('Nothing moves, and nothing will while it is paused').waitFor();
    expect(await daemon.metric('henge_rebalance_paused')).toBe(1);
    expect(await daemon.metric('henge_rebalance_slots{state="left"}')).toBe(0);
    await page.getByText('Resume moves of data').click();
    await moving.waitFor({ state: 'hidden' });
    await expect.poll(() => page.locator('#happened li').first().textContent()).toMatch(/at 127\.0\.0\.1: resume$/);
  });

  it('limits how fast data moves', async () => {
    const rate = async () => {
      const { bytesPerSecond } = (await (await fetch(`${daemon.http}/v1/rebalance`)).json()) as RebalanceStatus;
      return bytesPerSecond;
    };
    const field = page.getByLabel('MiB/s per node');
    const set = async (value: string) => {
      await field.fill(value);
      await page.getByText('Set', { exact: true }).click();
    };
    await set('1.5');
    await expect.poll(rate).toBe(1.5 * 2 ** 20);
    await set('');
    await expect.poll(rate).toBe(null);
    await expect.poll(() => field.inputValue()).toBe('');
  });

  it.each([1_440, 1_260, 1_160, 800])('clips no table at %i pixels', async (width) => {
    await page.setViewportSize({ width, height: 900 });
    const clipped = "[...document.querySelectorAll('section:has(thead)')].some((s) => s.scrollWidth > s.clientWidth)";
    await expect.poll(() => page.evaluate(clipped)).toBe(false);
  });

  it('fits a narrow window', async () => {
    await page.setViewportSize({ width: 340, height: 700 });
    await expect.poll(() => overflowOf(page)).toBe(0);
    await page.setViewportSize({ width: 1_280, height: 720 });
    expect(complaints).toEqual([]);
  });

  it('shows which slots move during a join, and where they have arrived', async () => {
    using folder = scratch();
    await using first = await TestDaemon.start(folder.path);
    await using client = await Henge.connect({ seeds: first.address });
    // Slots move in order. The empty ones move at once, and the others take minutes at a low rate.
    const keys = Array.from({ length: 4_000 }, (_, i) => `key-${i}`).filter((key) => slotOf(key) >= 8_192);
    await client.setMany(keys.map((key) => [key, randomBytes(4_000)] as const));
    const order = (path: string) =>
      fetch(`${first.http}/v1/rebalance/${path}`, { method: 'POST', headers: { 'x-henge-operator': '1' } });
    await using page = await browser.newPage();
    const complaints = complaintsOf(page, first.http);
    await page.goto(`${first.http}/`);
    const [picture, moves, leaders] = [
      page.locator('#map-picture'),
      page.locator('#map-moves'),
      page.locator('#map-leaders'),
    ];
    await leaders.getByText('a 16,384').waitFor();
    const before = await pixelsOf(picture);
    const idle = await picture.boundingBox();

    await order('pause');
    await using _second = await TestDaemon.start(folder.path, '--name=b');
    await expect.poll(() => moves.textContent()).toMatch(/^a → b0 of [\d,]+ slots$/);
    const waiting = await pixelsOf(picture);
    const { groups } = (await (await fetch(`${first.http}/v1/slots`)).json()) as SlotMap;
    const moving = groups.find(({ to }) => to === 'b')?.ranges ?? [];
    const [slot = 0] = moving.find(([from, to]) => to - from > 4) ?? [];
    const { width = 0, height = 0 } = (await picture.boundingBox()) ?? {};
    expect(height).toBeGreaterThan(4 * (idle?.height ?? height));
    const [column, row] = [(slot + 2) % 512, (slot + 2) >> 9];
    await picture.hover({ position: { x: ((column + 0.5) * width) / 512, y: ((row + 0.5) * height) / 32 } });
    const values = () => page.locator('#map .tip > div').allTextContents();
    await expect.poll(values).toEqual(['leadera', 'moves tob']);

    await order('rate?bytes-per-second=50000');
    await order('resume');
    await expect.poll(() => moves.textContent()).toMatch(/^a → b[1-9][\d,]* of/);
    await order('rate?bytes-per-second=0');
    await expect.poll(() => moves.textContent()).toBe('');
    const moved = moving.reduce((sum, [from, to]) => sum + to - from + 1, 0);
    await expect.poll(() => leaders.textContent()).toContain(`b ${moved.toLocaleString('en-US')}`);
    await expect.poll(() => client.stats('b')).toMatchObject({ slots: moved });
    expect(new Set([before, waiting, await pixelsOf(picture)]).size).toBe(3);
    expect(complaints).toEqual([]);
  });

  it("shows each node's share of the load, and a slot that alone is the limit", async () => {
    await using cluster = await TestCluster.start('ab');
    await using client = await Henge.connect({ seeds: cluster.seeds });
    await using page = await browser.newPage();
    await page.goto(`${cluster.node('b').http}/`);
    const warnings = async () => {
      await Promise.all(Array.from({ length: 200 }, (_, index) => client.get(`{hot}:${index}`)));
      return page.locator('#warnings').textContent();
    };
    await expect.poll(warnings).toContain(`slot ${slotOf('hot')} alone is the limit: it has 100.0 %`);
    const column = (await page.locator('table:has(#nodes) th').allTextContents()).indexOf('loadlast 15 s');
    const shares = async () => {
      await warnings();
      return (await page.locator(`#nodes td:nth-child(${column + 1})`).allTextContents()).sort();
    };
    await expect.poll(shares).toEqual(['0.0 %', '100.0 %']);
  });

  it("shows a node's peers, and demotes and promotes it", { timeout: 120_000 }, async () => {
    await using cluster = await TestCluster.start('abc', '--lease-ttl=20s', '--demote-slow-nodes=false');
    await using page = await browser.newPage();
    await page.goto(`${cluster.node('a').http}/#c`);
    await expect.poll(() => page.locator('#peer-rows').textContent()).toMatch(/^a[\d.]+ ms0 msb[\d.]+ ms0 ms$/);
    await page.getByRole('button', { name: 'Demote c' }).click();
    await page.locator('#happened').getByText('c is bypassed').waitFor();
    await page.locator('#nodes').getByText('demoted', { exact: true }).waitFor();
    expect(await page.locator('main').textContent()).not.toMatch(/returning|catch|under-replicated/);
    for (const width of [360, 780, 1_160]) {
      await page.setViewportSize({ width, height: 800 });
      await expect.poll(() => overflowOf(page), { message: `${width} pixels` }).toBe(0);
    }
    await page.getByRole('button', { name: 'Promote c' }).click();
    await page.locator('#happened').getByText('c is no longer demoted').waitFor();
    await page.getByRole('link', { name: 'all nodes' }).click();
    await expect.poll(() => page.locator('#peer-rows').textContent()).toMatch(/^([abc][\d.]+ ms0 ms){3}$/);
  });

  it('drains a node, and says why if that is impossible', async () => {
    page.on('dialog', (dialog) => void dialog.accept());
    const drain = async (name: string) => {
      await page.getByRole('link', { name, exact: true }).click();
      await page.getByText(`Drain ${name}`).click();
    };
    await using second = await TestDaemon.start(folder.path, '--name=b');
    await drain('b');
    expect(await second.ended).toBe(0);
    await page.getByText('1 node ·').waitFor();
    await drain('a');
    await expect
      .poll(() => page.locator('#outcome').textContent())
      .toMatch(/^The command was refused: a cannot leave.*\.$/);
    expect(complaints).toEqual([expect.stringContaining('409')]);
  });

  it('shows that the node does not respond, and recovers', async () => {
    daemon.signal('SIGSTOP');
    await page.getByText('Node a, which serves this page, does not answer.').waitFor();
    daemon.signal('SIGCONT');
    await page.locator('#outage').waitFor({ state: 'hidden' });
    await expect.poll(() => page.locator('#trouble').textContent()).toBe('');
  });

  it('obeys neither users who are no admins nor pages of other servers', async () => {
    using folder = scratch();
    const file = `${folder.path}/users.json`;
    const user = (password: string, role: 'read' | 'admin') => userWith(password, { roles: [role], prefixes: [''] });
    writeUsers(file, { reader: user('r', 'read'), boss: user('b', 'admin') });
    await using daemon = await TestDaemon.start(folder.path, `--users=${file}`);
    const openAs = async (username: string, password: string) => {
      const context = await browser.newContext({ httpCredentials: { username, password } });
      const page = await context.newPage();
      await page.goto(`${daemon.http}/`);
      await page.getByText('epoch 1').waitFor();
      return page;
    };
    expect(await (await openAs('reader', 'r')).locator('#operate').isHidden()).toBe(true);

    const bosses = await openAs('boss', 'b');
    expect(await bosses.locator('#operate').isVisible()).toBe(true);
    const stranger = createServer((_, response) =>
      response.setHeader('content-type', 'text/html').end(strangersPage(daemon.http)),
    );
    await once(stranger.listen(0, '127.0.0.1'), 'listening');
    await bosses.goto(`http://127.0.0.1:${(stranger.address() as AddressInfo).port}/`);
    await bosses.getByText('with the header: refused, without: sent').waitFor();
    expect(bosses.frames()[1]?.url()).toBe('chrome-error://chromewebdata/');
    stranger.close();
    const headers = { authorization: `Basic ${Buffer.from('boss:b').toString('base64')}` };
    const response = await fetch(`${daemon.http}/v1/rebalance`, { headers });
    expect(await response.json()).toMatchObject({ isPaused: false });
    for (const path of ['slots', 'load']) expect((await fetch(`${daemon.http}/v1/${path}`)).status).toBe(401);
    const asReader = { authorization: `Basic ${btoa('reader:r')}`, 'x-henge-operator': '1' };
    for (const path of ['load', 'load?dry-run', 'auto/off']) {
      const refused = await fetch(`${daemon.http}/v1/rebalance/${path}`, { method: 'POST', headers: asReader });
      expect(refused.status).toBe(403);
    }
  });
});

/** A page that shows a dashboard in a frame, and tries to pause moves of data. */
const strangersPage = (dashboard: string) => `<!doctype html>
  <iframe src="${dashboard}/"></iframe>
  <p id="outcome"></p>
  <script>
    const pause = (options) =>
      fetch('${dashboard}/v1/rebalance/pause', { method: 'POST', credentials: 'include', ...options })
        .then(() => 'sent', () => 'refused');
    onload = async () => {
      const [marked, plain] = [await pause({ headers: { 'x-henge-operator': '1' } }), await pause({ mode: 'no-cors' })];
      document.getElementById('outcome').textContent = 'with the header: ' + marked + ', without: ' + plain;
    };
  </script>`;
