/** Every part of every benchmark suite runs to its end and gives figures. Their values are not judged. */
// @module-tag slow
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, expect, test } from 'vitest';
import { PARTS } from '../../bench/catalog.js';
import type { SuiteReport } from '../../bench/suite-report.js';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Some parts wait for nodes to fail and return, and the first one compiles the harness. */
const RUN_MS_MAX = 600_000;

const folder = await mkdtemp(join(tmpdir(), 'bench-suites-'));
afterAll(() => rm(folder, { recursive: true }));

test.for(PARTS.map(({ name }) => name))('the part %s gives figures', { timeout: RUN_MS_MAX }, async (name, context) => {
  const file = join(folder, `${name}.json`);
  const words = ['run', '--silent', 'bench', '--', name, '--only', name, '--quick', '--offline', '--json', file];

  const { stderr } = await promisify(execFile)('npm', words, { cwd: ROOT, signal: context.signal });

  const { figures } = JSON.parse(await readFile(file, 'utf8')) as SuiteReport;
  const lack = /^# (.*not installed.*|.*is skipped, because.*)$/m.exec(stderr)?.[1];
  context.skip(figures.length === 0 && lack !== undefined, lack);
  expect(figures.filter(({ value }) => Number.isFinite(value))).not.toEqual([]);
  expect(new Set(figures.map(({ id }) => id)).size).toBe(figures.length);
});
