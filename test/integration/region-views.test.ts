/** Links between regions as operators see them: in status, doctor, metrics, the log and the dashboard. */
// @module-tag slow
import { beforeAll, expect, test } from 'vitest';
import { FaultProxy, urlThrough } from '../../rig/network/index.js';
import { complaintsOf, hasChromium, launchChromium, overflowOf } from '../support/browser.js';
import type { TestDaemon } from '../support/daemon.js';
import { LONG_TIMEOUT, TestRegion } from '../support/regions.js';

let [eu, us, proxy, node] = [] as unknown as [TestRegion, TestRegion, FaultProxy, TestDaemon];

beforeAll(async () => {
  const start = (name: string) => TestRegion.start(name, '--region-log=4k');
  [eu, us] = await Promise.all([start('e'), start('u')]);
  proxy = await FaultProxy.open(us.cluster.seeds[0] as string);
  node = eu.cluster.node('e');
  return async () => {
    proxy[Symbol.dispose]();
    await Promise.all([eu, us].map((region) => region[Symbol.asyncDispose]()));
  };
}, 120_000);

const page = async (path: string): Promise<string> => (await fetch(node.http + path)).text();
const figure = async (series: string): Promise<number> =>
  Number((await page('/metrics')).split(`\nhenge_relay_${series} `)[1]?.split('\n')[0]);
const codesIn = (json: string): string[] => JSON.parse(json).findings.map(({ code }: { code: string }) => code);
const logged = (event: string): unknown[] => node.log.filter((line) => line.event === event).map(({ code }) => code);

test('a cluster without links shows nothing of them', async () => {
  expect(await page('/metrics')).not.toContain('henge_relay_');
  expect(JSON.parse(await page('/v1/cluster'))).not.toHaveProperty('regions');
  expect(JSON.parse((await eu.henge('status', '--json')).stdout)).not.toHaveProperty('regions');
  expect(JSON.parse(await page('/v1/regions'))).toMatchObject({ follows: [], followers: [] });
});

test('all views show lag and backlog of a sound link', async () => {
  await Promise.all([
    eu.follow('us', urlThrough(proxy), '--prefix=shop:', '--max-lag=5s'),
    us.follow('eu', eu.url, '--prefix=shop:'),
  ]);
  await eu.catchUp(us, 'shop:');
  await expect.poll(() => figure('replayed_total{origin="us"}'), LONG_TIMEOUT).toBe(2);
  await expect.poll(() => figure('follower_backlog_bytes{follower="us"}'), LONG_TIMEOUT).toBe(0);
  await expect.poll(() => figure('lag_exceeded{origin="us"}'), LONG_TIMEOUT).toBe(0);
  expect(await figure('lag_seconds{origin="us"}')).toBeLessThan(5);
  expect(await figure('running')).toBe(1);
  const { status, stdout } = await eu.henge('status');
  expect(status).toBe(0);
  expect(stdout).toMatch(/FOLLOWS +STATE +LAG +BACKLOG.*\nus +following +[\d.]+ m?s +0 B +2 +0 +shop:\*\n\nFOLLOWER/);
  expect((await eu.henge('doctor')).stdout).toContain('region us is followed with a lag of');
});

test('a cut is a warning in all views but /readyz, and so is the gap after it', { timeout: 90_000 }, async () => {
  proxy.cut();
  const warnings = ['region-behind', 'region-unfollowed', 'region-misses'];
  await expect.poll(() => page('/v1/cluster').then(codesIn), LONG_TIMEOUT).toEqual(warnings);
  const { status, stdout } = await eu.henge('status', '--json');
  expect([status, codesIn(stdout)]).toEqual([0, warnings]);
  expect(await figure('lag_seconds{origin="us"}')).toBeGreaterThan(5);
  expect(JSON.parse(await page('/readyz'))).toEqual({ ready: true, reasons: [] });
  await expect.poll(() => logged('region-warning'), LONG_TIMEOUT).toEqual(expect.arrayContaining(warnings));

  await us.overflowLog('shop:');
  proxy.mend();
  await expect.poll(() => page('/v1/cluster').then(codesIn), LONG_TIMEOUT).toEqual(['region-gap']);
  expect(await figure('gaps_total{origin="us"}')).toBe(1);
  expect(Date.now() / 1_000 - (await figure('last_gap_timestamp_seconds{origin="us"}'))).toBeLessThan(60);
  await expect.poll(() => logged('region-recovered'), LONG_TIMEOUT).toEqual(expect.arrayContaining(warnings));
});

test.skipIf(!hasChromium('the panel of regions'))('the dashboard has a panel, also on a phone', async () => {
  await using browser = await launchChromium();
  const tab = await browser.newPage();
  const complaints = complaintsOf(tab, node.http);
  await tab.goto(`${node.http}/`);
  const cellsOf = (id: string) => tab.locator(`#${id} td`).allTextContents();
  const time = expect.stringMatching(/^[\d.]+ m?s/);
  const followed = ['us', 'following', time, '0 B', expect.stringMatching(/^\d+$/), '1', 'shop:*'];
  await expect.poll(() => cellsOf('followed'), LONG_TIMEOUT).toEqual(followed);
  expect(await cellsOf('followers')).toEqual(['us', time, '0 B', 'shop:*']);
  await tab.getByText('were cleared').first().waitFor();
  await tab.setViewportSize({ width: 360, height: 740 });
  await expect.poll(() => overflowOf(tab), LONG_TIMEOUT).toBe(0);
  expect(complaints).toEqual([]);
});
