/** The short selection of `npm run chaos`: real daemons under load and faults, judged by what callers saw. */
// @module-tag slow
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';
import type { Verdict } from '../chaos/run.js';
import { SHORT } from '../chaos/scenarios/index.js';

/**
 * A scenario takes half a minute, or several minutes on a busy machine. The harness is compiled before the first one.
 */
const RUN_MS_MAX = 300_000 * SHORT.length;

let verdicts: readonly Verdict[] = [];

beforeAll(async () => {
  using folder = scratch();
  const file = join(folder.path, 'verdicts.json');
  const words = ['run', '--silent', 'chaos', '--', '--json', file];
  const error = await new Promise((resolve) => execFile('npm', words, { cwd: ROOT }, resolve));
  // Without a file of verdicts the harness itself failed, for instance to compile.
  if (!existsSync(file)) throw error;
  ({ verdicts } = JSON.parse(readFileSync(file, 'utf8')) as { verdicts: readonly Verdict[] });
}, RUN_MS_MAX);

test.each(SHORT)('%s breaks no promise', (name) => {
  const verdict = verdicts.find(({ scenario }) => scenario === name);
  expect(verdict?.isPassed, JSON.stringify(verdict, undefined, 2)).toBe(true);
});
