import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { commandFor } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';
import { VERSION } from '../../src/system/version.js';
import { hasChromium, launchChromium } from '../support/browser.js';
import { TestDaemon } from '../support/daemon.js';

const HAS_CHROMIUM = hasChromium("the dashboard's versions");

test('the command, status, doctor, the metric and the dashboard show version and commit', async () => {
  using folder = scratch();
  await using node = await TestDaemon.start(folder.path);
  const henge = commandFor(node.address);
  const commit = readFileSync(join(ROOT, 'dist/COMMIT'), 'utf8').trim();
  const text = `${VERSION} (${commit})`;
  expect((await henge('--version')).stdout).toBe(`${text}\n`);
  expect((await henge('status')).stdout).toContain(`  ${text}\n`);
  expect(JSON.parse((await henge('status', '--json')).stdout).nodes).toMatchObject([{ version: VERSION, commit }]);
  expect((await henge('doctor')).stdout).toContain(`all nodes run version ${text}`);
  const metrics = await (await fetch(`${node.http}/metrics`)).text();
  expect(metrics).toMatch(new RegExp(`^henge_build_info\\{version="${VERSION}",.*commit="${commit}".*\\} 1$`, 'm'));
  if (!HAS_CHROMIUM) return;
  await using browser = await launchChromium();
  const page = await browser.newPage();
  await page.goto(node.http);
  expect(await page.locator('#nodes td').last().textContent()).toBe(text);
});
