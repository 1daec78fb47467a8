/** What the packaged adapter says of the version of Next.js that it finds. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';

spawnSync(process.execPath, [join(ROOT, 'scripts/client.mjs')], { stdio: 'inherit' });

it.each([
  ['16.3.9', 1, [expect.stringContaining('henge/next needs Next.js 16.4 or later, but this is 16.3.9')]],
  ['16.4.0', 0, []],
  ['17.0.0', 0, [expect.stringContaining('henge/next: Next.js 17.0.0 is not supported')]],
])('refuses, accepts or warns of Next.js %s', (version, expected, messages) => {
  using folder = scratch();
  mkdirSync(join(folder.path, 'node_modules/next'), { recursive: true });
  writeFileSync(join(folder.path, 'node_modules/next/package.json'), JSON.stringify({ version }));
  writeFileSync(join(folder.path, 'server.cjs'), `require(${JSON.stringify(join(ROOT, 'dist-client/next.cjs'))});`);
  const { status, stderr } = spawnSync(process.execPath, ['server.cjs'], { cwd: folder.path, encoding: 'utf8' });
  expect(stderr.split('\n').filter((line) => line.includes(version))).toEqual(messages);
  expect(status).toBe(expected);
});
