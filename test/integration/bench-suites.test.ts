/** Every part of every benchmark suite gives figures, and exits with 0: it holds its goals of correctness. */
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

/**
 * The cases to run of the aliases. Their other cases differ only in a value, or repeat a fault of the chaos suite or
 * the join of `compare`.
 */
const SAMPLES: Readonly<Record<string, readonly string[]>> = {
  failover: ['kill', 'two', 'primary', 'etcd-fence'],
  rebalance: ['contract', 'restart'],
  scale: ['delayed', 'tags1', 'tags20', 'tags1000', 'plain'],
  values: ['getOrSet'],
  text: ['german'],
};
const RUNS = [
  ...PARTS.flatMap(({ name }) => (SAMPLES[name] ?? [name]).map((only) => `${name} --only ${only}`)),
  'client --kill',
];

const folder = await mkdtemp(join(tmpdir(), 'bench-suites-'));
afterAll(() => rm(folder, { recursive: true }));

test.for(RUNS)(
  '%s gives figures, and holds its goals of correctness',
  { timeout: RUN_MS_MAX },
  async (run, context) => {
    const file = join(folder, `${run}.json`);
    const words = ['run', '--silent', 'bench', '--', ...run.split(' '), '--quick', '--offline', '--json', file];

    const { stderr } = await promisify(execFile)('npm', words, { cwd: ROOT, signal: context.signal });

    const { figures } = JSON.parse(await readFile(file, 'utf8')) as SuiteReport;
    const lack = /^# (.*not installed.*|.*is skipped, because.*)$/m.exec(stderr)?.[1];
    context.skip(figures.length === 0 && lack !== undefined, lack);
    expect(figures.filter(({ value }) => Number.isFinite(value))).not.toEqual([]);
    expect(new Set(figures.map(({ id }) => id)).size).toBe(figures.length);
  },
);
