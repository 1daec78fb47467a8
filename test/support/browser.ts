/** Chromium for the tests of pages, and what those tests ask of every page. */
import { spawnSync } from 'node:child_process';
import { type Browser, chromium, type Locator, type Page } from 'playwright-core';

/** `what` names the tests that are skipped without a browser. */
export function hasChromium(what: string): boolean {
  const isInstalled = spawnSync('chromium', ['--version']).status === 0;
  if (!isInstalled && process.env.CI === 'true') throw new Error('CI needs chromium: apt-get install chromium');
  if (!isInstalled) console.warn(`skipped: ${what} in a browser, which is not installed (chromium)`);
  return isInstalled;
}

/** Chromium's sandbox does not work for root, and the pages are our own. */
export const launchChromium = (): Promise<Browser> =>
  chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox'] });

/** Collects exceptions, errors on the console, and requests for addresses that do not begin with `own`. */
export function complaintsOf(page: Page, own: string): string[] {
  const complaints: string[] = [];
  page.on('pageerror', (error) => complaints.push(error.message));
  page.on('console', (message) => message.type() === 'error' && complaints.push(message.text()));
  page.on('request', (request) => request.url().startsWith(own) || complaints.push(request.url()));
  page.on('requestfailed', (request) => complaints.push(request.url()));
  return complaints;
}

/** The pixels by which the page is wider than its window. */
export const overflowOf = (page: Page): Promise<number> =>
  page.evaluate('document.documentElement.scrollWidth - document.documentElement.clientWidth');

/** Points at a chart, at a share of its time or value axis, and returns the lines of the box that appears. */
export async function valuesAt(chart: Locator, share: number): Promise<string[]> {
  const area = chart.locator('.u-over');
  const { width = 0, height = 0 } = (await area.boundingBox()) ?? {};
  await area.hover({ position: { x: 2 + share * (width - 4), y: height / 2 } });
  await chart.locator('.tip').waitFor();
  return chart.locator('.tip > *').allTextContents();
}

/** What a canvas shows, as text that can be compared. */
export const pixelsOf = (canvas: Locator): Promise<string> =>
  canvas.evaluate((element) => (element as unknown as { toDataURL(): string }).toDataURL());
