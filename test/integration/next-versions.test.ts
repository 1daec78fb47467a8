/**
 * Compares Henge with the cache of Next.js, for what the build of next.test.ts does not cover. A build is slow, so only
 * HENGE_NEXT=all makes every combination.
 */
// @module-tag slow
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';
import { isBefore } from '../../src/adapters/base/versions.js';
import { NEXT } from '../../src/adapters/next/version.js';
import { TestDaemon } from '../support/daemon.js';
import { App } from '../support/next.js';
import { itAgreesWithNext } from '../support/next-parity.js';

const { frameworksIn, installFrameworks } = (await import(join(ROOT, 'scripts/frameworks.mjs'))) as {
  frameworksIn(name: string): string;
  installFrameworks(): Promise<boolean>;
};
await installFrameworks();

const OLDEST = frameworksIn('next-oldest');
const versionIn = (folder: string): string => createRequire(join(folder, 'package.json'))('next/package.json').version;

const CLASSIC = { cacheComponents: false, experimental: { useCache: true } };
const BUILDS = [
  { title: 'the oldest Next.js without Cache Components', folder: join(OLDEST, 'classic'), config: CLASSIC },
  { title: 'the oldest Next.js with Cache Components', folder: join(OLDEST, 'components'), config: {} },
  { title: 'the newest Next.js without Cache Components', folder: join(ROOT, 'dist-next-classic'), config: CLASSIC },
].slice(0, process.env.HENGE_NEXT === 'all' ? undefined : 1);

it('tests the versions of Next.js that the adapter and the manual name', () => {
  expect(versionIn(OLDEST)).toBe(NEXT.from);
  expect(isBefore(versionIn(ROOT), NEXT.below)).toBe(true);
  expect(readFileSync(join(ROOT, 'docs/integrations/next.md'), 'utf8')).toContain(
    `${versionIn(OLDEST)} and ${versionIn(ROOT)}`,
  );
});

describe.each(BUILDS)('an app of $title', { timeout: 300_000 }, ({ folder, config }) => {
  const app = new App(folder);
  const data = scratch();
  let node: TestDaemon;

  beforeAll(async () => {
    await app.build({}, config);
    node = await TestDaemon.start(data.path);
  }, 400_000);

  afterAll(async () => {
    await node?.[Symbol.asyncDispose]();
    data[Symbol.dispose]();
  });

  itAgreesWithNext(() => ({ app, seeds: node.address }));
});
