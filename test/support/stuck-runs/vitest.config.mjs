/** Runs the faulty test files of this folder with the project's runner and watchdog, in shared workers. */
import { fileURLToPath } from 'node:url';
import { BaseSequencer } from 'vitest/node';

const script = (name) => fileURLToPath(new URL(`../../../scripts/testing/${name}.mjs`, import.meta.url));

class ByName extends BaseSequencer {
  sort(files) {
    return files.toSorted((a, b) => a.moduleId.localeCompare(b.moduleId));
  }
}

export default {
  test: {
    root: import.meta.dirname,
    include: ['*.case.mjs'],
    runner: script('runner'),
    globalSetup: script('watchdog'),
    reporters: ['default', script('totals-reporter')],
    testTimeout: 60_000,
    teardownTimeout: 120_000,
    sequence: { sequencer: ByName },
    isolate: false,
  },
  cacheDir: process.env.TMPDIR,
};
