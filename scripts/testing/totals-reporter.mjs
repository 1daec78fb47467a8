/**
 * A reporter of vitest that writes the totals (totals.mjs) and the time of each file to HENGE_RESULTS. A skipped test
 * gives its reason by `skip(condition, reason)`. For `skipIf`, its file or a helper prints `skipped: reason`.
 */
import { writeFileSync } from 'node:fs';
import { sumOf } from '../totals.mjs';

const isSlow = ({ tags }) => tags.includes('slow') && !tags.includes('smoke');
/** Vitest also counts the tests that its filters leave out as skipped. */
const isSelected = (test) =>
  isSlow(test) === (process.env.HENGE_TIER === 'slow') &&
  (test.project.globalConfig.testNamePattern?.test(test.fullName) ?? true);
const testsOf = (file, state) => [...file.children.allTests(state)];

export default class TotalsReporter {
  /** The printed reasons, by the id of the test file. */
  #printed = new Map();

  onUserConsoleLog({ content, taskId }) {
    for (const [, reason] of content.matchAll(/^skipped: (.*)$/gm)) {
      this.#printed.set(taskId, [...(this.#printed.get(taskId) ?? []), reason]);
    }
  }

  onTestRunEnd(modules) {
    const files = modules.map((file) => {
      const { collectDuration, duration } = file.diagnostic();
      return { name: file.relativeModuleId, ms: Math.round(collectDuration + duration) };
    });
    const totals = sumOf(modules.map((file) => this.#totalsOf(file)));
    writeFileSync(process.env.HENGE_RESULTS, JSON.stringify({ ...totals, files }));
  }

  #totalsOf(file) {
    // The worker of an unfinished file has crashed, or was ended.
    const hasFailed = file.errors().length > 0 || !['passed', 'skipped'].includes(file.state());
    const fallback = hasFailed ? 'its file failed' : 'see the condition in its file';
    const printed = this.#printed.get(file.id)?.join('; ') ?? `${fallback} (${file.relativeModuleId})`;
    const titles = testsOf(file, 'failed').map((test) => `${file.relativeModuleId} > ${test.fullName}`);
    // A file that could not be loaded has no tests that could fail, so it counts as one itself.
    const failures = hasFailed && titles.length === 0 ? [file.relativeModuleId] : titles;
    return {
      passed: testsOf(file, 'passed').length,
      failed: failures.length,
      failures,
      skipped: testsOf(file, 'skipped')
        .filter(isSelected)
        .map((test) => test.result().note ?? printed),
    };
  }
}
