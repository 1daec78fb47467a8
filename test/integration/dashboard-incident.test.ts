/** The dashboard in an operator's hands while things fail. The tests share a cluster, which shrinks from four nodes. */
// @module-tag slow
import { setTimeout as sleep } from 'node:timers/promises';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { commandFor } from '../../rig/command.js';
import type { AssessedCluster } from '../../src/cli/report.js';
import { bytes, count, percent } from '../../src/formats/wording.js';
import { Henge } from '../../src/index.js';
import { complaintsOf, hasChromium, launchChromium, overflowOf, valuesAt } from '../support/browser.js';
import { TestCluster } from '../support/cluster.js';

const KEYS = Array.from({ length: 3_000 }, (_, i) => `key:${i}`);

/** Resolves when the page has drawn two more responses of this route. */
async function updates(page: Page, route = 'cluster'): Promise<void> {
  for (let seen = 0; seen < 3; seen++) await page.waitForResponse(`**/v1/${route}`);
}

const textOf = (page: Page, selector: string) => page.locator(selector).innerText();
const unmarkedIn = (page: Page) => page.locator('[data-feed]:not([data-old])').count();
const selectionIn = (page: Page): Promise<string> => page.evaluate('getSelection().toString()');

describe.skipIf(!hasChromium('the dashboard in an incident'))('the dashboard', () => {
  let cluster: TestCluster;
  let client: Henge;
  let browser: Browser;

  const read = async <T>(route: string) => (await (await fetch(`${cluster.node('a').http}/v1/${route}`)).json()) as T;
  const open = async (prepare?: (page: Page) => Promise<unknown>, address = `${cluster.node('a').http}/`) => {
    const page = await browser.newPage();
    await prepare?.(page);
    await page.goto(address);
    await page.locator('#nodes tr').first().waitFor();
    return page;
  };

  beforeAll(async () => {
    cluster = await TestCluster.start('abcd', '--workers=1', '--lease-ttl=1m', '--dead-timeout=10m');
    await cluster.isInSync();
    client = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 20_000 });
    await client.setMany(
      KEYS.map((key) => [key, 'v'.repeat(500)] as const),
      { ack: 'all' },
    );
    browser = await launchChromium();
  });

  afterAll(async () => {
    await browser?.close();
    await client?.close();
    await cluster?.[Symbol.asyncDispose]();
  });

  it('says first that all is well, and its totals agree with henge status and the metrics', async () => {
    await using page = await open();
    await expect.poll(() => textOf(page, '#verdict')).toBe('All is well: 4 of 4 nodes serve, the registry works.');
    const { stdout } = await commandFor(cluster.node('a').address)('status', '--json');
    const status = JSON.parse(stdout) as AssessedCluster;
    expect([await textOf(page, '#items'), status.distinctItems]).toEqual(['3,000', 3_000]);
    let [live, limit] = [0, 0];
    for (const [index, { name, items }] of status.nodes.entries()) {
      const metric = (id: string) => cluster.node(name).metric(`henge_${id}`);
      const cells = await page.locator('#nodes tr').nth(index).locator('td').allTextContents();
      expect([cells[5], items]).toEqual([count(await metric('items')), await metric('items')]);
      const idle = await Promise.all(['dead', 'ends', 'open'].map((kind) => metric(`memory_bytes{kind="${kind}"}`)));
      const used = idle.reduce((rest, part) => rest - part, await metric('memory_used_bytes'));
      expect(cells[10]).toBe(`${bytes(used)} of ${bytes(await metric('memory_limit_bytes'))}`);
      [live, limit] = [live + used, limit + (await metric('memory_limit_bytes'))];
    }
    expect(await textOf(page, '#memory')).toBe(percent(live, limit));
  });

  it("shows a node's free memory and its recent hit ratio, whatever it did before", async () => {
    const view = await read<{ nodes: { stats: { memory: object } }[] }>('cluster');
    const mib = 2 ** 20;
    let hits = 0;
    const respond = () => {
      hits += 100;
      const nodes = view.nodes.map(({ stats, ...node }) => {
        const memory = { ...stats.memory, free: mib, dead: 53 * mib, ends: 0, open: 0 };
        return { ...node, stats: { ...stats, memory, memoryUsed: 63 * mib, memoryLimit: 64 * mib, hits, misses: 1e6 } };
      });
      return { json: { ...view, nodes } };
    };
    await using page = await open(
      async (page) => {
        await page.route('**/v1/history', (route) => route.fulfill({ json: [] }));
        await page.route('**/v1/cluster', (route) => route.fulfill(respond()));
      },
      `${cluster.node('a').http}/#a`,
    );
    expect(await page.locator('#node-facts').textContent()).toContain('memory free54.0 MiB');
    await expect.poll(() => page.locator('#nodes td').nth(8).textContent()).toBe('100.0 %');
    expect(await page.locator('table:has(#nodes) th').nth(8).textContent()).toMatch(/^hit ratiolast \d+ s$/);
  });

  it('keeps every element, the focus, a selection and a pressed link through its updates', async () => {
    let round = 0;
    const traffic = () => {
      round++;
      const rated = (name: string, rank: number) => ({ node: 'a', requestsPerSecond: round * 10 + rank, key: name });
      return { clients: [], slots: [], keys: (round % 2 ? ['one', 'two'] : ['two', 'one']).map(rated) };
    };
    await using page = await open((page) => page.route('**/v1/traffic', (route) => route.fulfill({ json: traffic() })));
    for (const id of ['groups', 'keys tbody', 'map-leaders']) await page.locator(`#${id} > *`).first().waitFor();
    const parts = '#nodes *, #peer-rows *, #keys tbody *, #map-leaders *, #causes *, #groups tr, #happened *';
    await page.evaluate(`window.before = [...document.querySelectorAll('${parts}')]`);
    const link = page.getByRole('link', { name: 'b', exact: true });
    await link.focus();
    await page.locator('#keys').getByText('two').selectText();
    await updates(page);
    expect(await selectionIn(page)).toBe('two');
    expect(await page.evaluate('document.activeElement.textContent')).toBe('b');

    // A selected figure goes on changing.
    const rate = page.locator('#keys tr', { hasText: 'two' }).locator('.number');
    await rate.dblclick();
    const selected = await selectionIn(page);
    await page.waitForResponse('**/v1/usage');
    await updates(page, 'traffic');
    expect(await selectionIn(page)).toMatch(RegExp(`^(?!${selected}$)\\d+$`));
    expect(await page.evaluate('before.filter((element) => !element.isConnected).length')).toBe(0);

    await link.hover();
    await page.mouse.down();
    await updates(page);
    await page.mouse.up();
    await page.locator('#node').waitFor();
  });

  it('works with any address, and wraps long names on a phone', async () => {
    const view = await read<{ nodes: object[] }>('cluster');
    const name = 'henge-0.henge.eu-central-1.svc.cluster';
    const report = await read<{ groups: object[] }>('usage');
    const prefix = 'shop:catalogue:products:by-category:';
    let complaints: string[] = [];
    await using page = await open(
      async (page) => {
        complaints = complaintsOf(page, cluster.node('a').http);
        await page.setViewportSize({ width: 375, height: 800 });
        const nodes = view.nodes.with(1, { ...view.nodes[1], name });
        await page.route('**/v1/cluster', (route) => route.fulfill({ json: { ...view, nodes } }));
        const groups = [{ ...report.groups[0], prefix }];
        await page.route('**/v1/usage', (route) => route.fulfill({ json: { ...report, groups } }));
      },
      `${cluster.node('a').http}/#100%`,
    );
    await page.getByText(prefix).first().waitFor();
    const clipped = "[...document.querySelectorAll('section, td')].filter((e) => e.scrollWidth > e.clientWidth).length";
    expect([await page.evaluate(clipped), await overflowOf(page), complaints]).toEqual([0, 0, []]);
  });

  it('shows that an explanation is on its way, and its failure as a sentence', async () => {
    const { promise: asked, resolve } = Promise.withResolvers<{ abort(): Promise<void> }>();
    await using page = await open((page) => page.route('**/v1/explain?*', resolve));
    await page.getByLabel('Explain a key').fill('key:1');
    await page.keyboard.press('Enter');
    const route = await asked;
    expect(await textOf(page, '#explanation')).toBe('Waiting for the nodes …');
    await route.abort();
    await page.getByText('The key cannot be explained: the node does not answer.').waitFor();
  });

  it('marks an explanation as old after a while, until the key is explained again', async () => {
    await using page = await open((page) => page.clock.install());
    const explain = async () => {
      await page.getByLabel('Explain a key').fill('key:1');
      await page.keyboard.press('Enter');
      await page.locator('#explained:not([data-old])').getByText('key:1: ').waitFor();
    };
    await explain();
    await page.clock.fastForward(60_000);
    await page.locator('#explained[data-old]').waitFor();
    await explain();
  });

  it('says at the top that a drain is paused', async () => {
    await using page = await open(undefined, `${cluster.node('a').http}/#d`);
    page.on('dialog', (dialog) => dialog.accept());
    await page.getByRole('button', { name: 'Pause moves of data' }).click();
    await page.getByRole('button', { name: 'Resume moves of data' }).waitFor();
    await page.getByRole('button', { name: 'Drain d' }).click();
    await page.locator('#drains').getByText('The drain of d is paused.').waitFor();
    const verdict = 'A planned change: 4 of 4 nodes serve, the registry works, moves of data are paused.';
    await expect.poll(() => textOf(page, '#verdict')).toBe(verdict);
    await page.getByRole('button', { name: 'Keep d' }).click();
    await page.locator('#drains').getByText('The drain of d is called off.').waitFor();
    await page.getByRole('button', { name: 'Resume moves of data' }).click();
    await page.getByText('All is well: 4 of 4 nodes serve, the registry works.').waitFor();
    await cluster.isInSync();
  });

  it.each([
    [401, 'wrong user or password', 'refuses the sign-in: wrong user or password. Reload to sign in.'],
    [503, 'the node is starting', 'responds with an error: the node is starting.'],
  ])('gives the reason of a response with the status %i', async (status, error, reason) => {
    await using page = await open();
    await page.route('**/v1/cluster', (route) => route.fulfill({ status, json: { error } }));
    await page.getByText(`Node a, which serves this page, ${reason}`).waitFor();
    expect(await unmarkedIn(page)).toBe(0);
  });

  it('marks only the panels whose request fails or hangs', async () => {
    await using page = await open();
    await page.route('**/v1/traffic', () => {});
    await page.route('**/v1/usage', (route) => route.fulfill({ status: 503, json: { error: 'too many users ask' } }));
    await page.getByText('The usage cannot be updated: too many users ask.').waitFor();
    for (const id of ['keys', 'usage']) await page.locator(`#${id}[data-old]`).waitFor({ state: 'attached' });
    await expect.poll(() => page.locator('[data-feed=cluster][data-old]').count()).toBe(0);
  });

  it('marks all figures within 3 s of its own clock when its node is paused, and links to the others', async () => {
    await using page = await open((page) => page.clock.install());
    await updates(page);
    await page.clock.pauseAt(await page.evaluate<number>('Date.now() + 500'));
    cluster.node('a').signal('SIGSTOP');
    try {
      await page.clock.runFor(3_000);
      expect(await page.locator('#verdict:visible').count()).toBe(0);
      expect(await unmarkedIn(page)).toBe(0);
      expect(await textOf(page, '#outage-reason')).toMatch(/^Node a, .* does not answer\. The figures are from \d/);
      expect(await page.locator('#outage a').allTextContents()).toEqual([...'bcd']);
      expect(await page.locator('#outage a').first().getAttribute('href')).toBe(`${cluster.node('b').http}/`);
    } finally {
      cluster.node('a').signal('SIGCONT');
    }
    await page.clock.resume();
    await page.getByText('All is well').waitFor();
    await cluster.isInSync();
  });

  it('asks once for a drain and says when it has ended, and a reload keeps the traffic of the past', async () => {
    const operations = async () => {
      const all = await Promise.all(cluster.running.map((node) => node.metric('henge_hits_total')));
      return all.reduce((sum, hits) => sum + hits, KEYS.length);
    };
    await using page = await open(undefined, `${cluster.node('a').http}/#d`);
    let questions = 0;
    page.on('dialog', (dialog) => {
      questions++;
      void dialog.accept();
    });
    for (let round = 0; round < 10; round++) await Promise.all([client.getMany(KEYS), sleep(200)]);
    const served = await operations();
    await page.getByRole('button', { name: 'Drain d' }).dblclick();
    await page.locator('#drains').getByText('The drain of d has ended: the node has left the cluster.').waitFor();
    expect(questions).toBe(1);

    type Noted = { agoMs: number; coverage: number; nodes: Record<string, { operations: number }> };
    const notes = await read<Noted[]>('history');
    const totalOf = (noted?: Noted) => Object.values(noted?.nodes ?? {}).reduce((sum, one) => sum + one.operations, 0);
    const estimates = notes.slice(1).map((noted, at) => (totalOf(noted) - totalOf(notes[at])) / noted.coverage);
    // Without the estimate, a quarter would be missing.
    expect(estimates.reduce((sum, part) => sum + part, 0) / served).toSatisfy((ratio) => Math.abs(ratio - 1) < 0.15);
  });

  it('draws a steady line over a past of which a node took a part along', async () => {
    const noted = (agoMs: number, operations: number, coverage: number) => ({
      agoMs,
      coverage,
      nodes: { z: { operations, hits: 0, misses: 0, evictions: 0, refused: 0 } },
    });
    const json = [
      noted(120_000, 0, 1),
      noted(90_000, 20_000, 2 / 3),
      noted(60_000, 45_000, 5 / 6),
      noted(30_000, 75_000, 1),
    ];
    await using page = await open((page) => page.route('**/v1/history', (route) => route.fulfill({ json })));
    await page.locator('#throughput-note').getByText('Estimated until').waitFor();
    for (const share of [0.25, 0.5, 0.75]) {
      expect((await valuesAt(page.locator('#throughput'), share))[1]).toBe('operations1,000 /s');
    }
  });

  it('names the registry when it is down', async () => {
    const findings = [{ level: 'problem', code: 'no-failover', nodes: [], text: 'no failover is possible' }];
    const json = { ...(await read<object>('cluster')), findings };
    await using page = await open((page) => page.route('**/v1/cluster', (route) => route.fulfill({ json })));
    expect(await textOf(page, '#verdict')).toMatch(/^1 problem: \d of \d nodes serve, the registry is down\.$/);
  });

  it('tells a node that died from one that was drained, also after it is given up', async () => {
    await using page = await open();
    await using own = await open(undefined, `${cluster.node('c').http}/`);
    await cluster.node('c').kill();
    await own.getByText('Node c, which serves this page, does not answer.').waitFor();
    await expect.poll(() => textOf(page, '#verdict')).toMatch(/^\d problems?: 2 of 3 nodes serve/);
    await cluster.topology('a', ({ away }) => String(away) === 'c');
    const removal = await fetch(`${cluster.node('a').http}/v1/members/c/remove`, {
      method: 'POST',
      headers: { 'x-henge-operator': '1' },
    });
    expect(removal.status).toBe(202);
    await expect.poll(() => textOf(page, '#verdict')).toMatch(/warnings?: 2 of 2 nodes serve, c is lost, the registry/);
    expect(await page.locator('#nodes tr').last().textContent()).toMatch(/^c.*lost, given up \d/);
    await page.locator('#happened .trouble').getByText('c has left the cluster without a drain').waitFor();
  });
});
