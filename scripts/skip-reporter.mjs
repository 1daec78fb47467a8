/**
 * A reporter of vitest that writes the reason of each skipped test to the file HENGE_SKIPPED, as a JSON array. A test
 * gives its reason by `skip(condition, reason)`. For `skipIf`, its file or a helper prints `skipped: reason`.
 */
import { writeFileSync } from 'node:fs';

const isSlow = ({ tags }) => tags.includes('slow') && !tags.includes('smoke');
/** Vitest also counts the tests of other tiers as skipped. */
const isInTier = (test) => isSlow(test) === (process.env.HENGE_TIER === 'slow');

export default class SkipReporter {
  /** The printed reasons, by the id of the test file. */
  #printed = new Map();

  onUserConsoleLog({ content, taskId }) {
    for (const [, reason] of content.matchAll(/^skipped: (.*)$/gm)) {
      this.#printed.set(taskId, [...(this.#printed.get(taskId) ?? []), reason]);
    }
  }

  onTestRunEnd(files) {
    const reasons = files.flatMap((file) => {
      const fallback = file.state() === 'failed' ? 'its file failed' : 'see the condition in its file';
      const printed = this.#printed.get(file.id)?.join('; ') ?? `${fallback} (${file.relativeModuleId})`;
      return [...file.children.allTests('skipped')].filter(isInTier).map((test) => test.result().note ?? printed);
    });
    writeFileSync(process.env.HENGE_SKIPPED, JSON.stringify(reasons));
  }
}
