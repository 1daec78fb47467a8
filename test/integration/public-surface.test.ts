/**
 * Nothing disappears from the public surface. The files in test/surface/ list it, one name a line. Additions pass;
 * `ADD_SURFACE=1 npx vitest run public-surface` writes them into the files, and never removes a line.
 */
// @module-tag slow
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../../rig/paths.js';
import { declaredSurface } from '../support/surface/declared.js';
import { clusterSurface, commandSurface } from '../support/surface/served.js';

test.for([
  ['exports, options, configuration keys and protocol numbers', 'declared.txt', declaredSurface],
  ['commands and flags', 'commands.txt', commandSurface],
  ['routes, JSON fields and metrics', 'cluster.txt', clusterSurface],
] as const)('all released %s are still there', { timeout: 120_000 }, async ([, name, collect]) => {
  const file = join(ROOT, 'test/surface', name);
  const listed = readFileSync(file, 'utf8').split('\n').filter(Boolean);
  const found = new Set(await collect());
  if (process.env.ADD_SURFACE) writeFileSync(file, `${[...new Set([...listed, ...found])].sort().join('\n')}\n`);

  expect(listed).not.toEqual([]);
  expect(
    listed.filter((line) => !found.has(line)),
    'programs may use these: keep them, or add an alias',
  ).toEqual([]);
});
