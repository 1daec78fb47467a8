/** A reporter of vitest that prints failed tests in full, with what they logged, and otherwise only the progress. */
import { MinimalReporter } from 'vitest/node';

/** Often enough to show that the run does not hang. */
const PROGRESS_EVERY_MS = 30_000;

export default class ShortReporter extends MinimalReporter {
  #files = 0;
  #done = 0;
  #printedAtMs = performance.now();

  onTestRunStart(files) {
    super.onTestRunStart(files);
    this.#files = files.length;
  }

  /** Vitest's own totals count the tests of other tiers as skipped. scripts/test.mjs prints the right ones. */
  reportTestSummary() {}

  onTestModuleEnd(file) {
    super.onTestModuleEnd(file);
    this.#done += 1;
    if (performance.now() - this.#printedAtMs < PROGRESS_EVERY_MS) return;
    this.#printedAtMs = performance.now();
    this.log(`${this.#done} of ${this.#files} test files done`);
  }
}
