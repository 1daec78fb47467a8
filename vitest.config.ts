/**
 * Two groups of tests, one after the other: unit tests, and then integration tests, which start daemons of their own.
 * Each runs about as many files at once as there are cores.
 *
 * scripts/test.mjs names a tier in HENGE_TIER, and chooses the tests by their tags. Files without a test of the tier
 * are left out here, since loading a file costs half a second.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';

/** With one file at a time, a machine with one core would idle whenever a test waits. */
const WORKERS = Math.max(2, availableParallelism());
/** Daemons use half a core for each file. The slow tier leaves the rest to its sanitizers and the simulator. */
const DAEMON_WORKERS = process.env.HENGE_TIER === 'main' ? Math.floor(1.5 * WORKERS) : WORKERS;
const SLOW_FILE = /@module-tag slow\b/;
const SOME_SLOW = /@module-tag slow\b|'slow'|describeBuilds/;

function filesIn(...folders: string[]): string[] {
  const isInTier = (path: string): boolean => {
    const tier = process.env.HENGE_TIER;
    if (tier === undefined) return true;
    const text = readFileSync(join(import.meta.dirname, path), 'utf8');
    return tier === 'slow' ? SOME_SLOW.test(text) : !SLOW_FILE.test(text) || text.includes("'smoke'");
  };
  const below = (folder: string) =>
    readdirSync(join(import.meta.dirname, folder), { recursive: true }).map((path) => `${folder}/${path}`);
  return folders.flatMap(below).filter((path) => path.endsWith('.test.ts') && isInTier(path));
}

const tags = [
  { name: 'slow', description: 'matrices, rare faults, old releases and long runs: npm run test:slow' },
  { name: 'smoke', description: "a feature's main path in a slow file: npm test runs it, and the slow tier does not" },
];

export default defineConfig({
  test: {
    globalSetup: 'test/programs/compile.mjs',
    projects: [
      {
        test: {
          name: 'unit',
          include: filesIn('test/unit', 'test/simulation'),
          tags,
          // For tests that hang: a property over many slot tables takes seconds, far more on a busy machine.
          testTimeout: 120_000,
          maxWorkers: WORKERS,
          // A process for each file would load the same modules again, which takes longer than most of the files.
          isolate: false,
          sequence: { groupOrder: 0 },
        },
      },
      {
        test: {
          name: 'integration',
          include: filesIn('test/integration'),
          tags,
          testTimeout: 60_000,
          hookTimeout: 60_000,
          // A poll waits for a state. The default of one second would also assert how soon it comes.
          expect: { poll: { timeout: 30_000 } },
          maxWorkers: DAEMON_WORKERS,
          sequence: { groupOrder: 1 },
        },
      },
    ],
  },
});
