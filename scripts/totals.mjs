/**
 * The totals of tests. `skipped` has the reason of each skipped test, and `failures` names what failed.
 * @typedef {{ passed: number, failed: number, skipped?: string[], failures?: string[] }} Totals
 */

/** @param {Totals[]} parts */
export function sumOf(parts) {
  return {
    passed: parts.reduce((sum, { passed }) => sum + passed, 0),
    failed: parts.reduce((sum, { failed }) => sum + failed, 0),
    skipped: parts.flatMap(({ skipped = [] }) => skipped),
    failures: parts.flatMap(({ failures = [] }) => failures),
  };
}

/**
 * A line for each reason to skip and each failure, and then `N skipped, N passed, N failed`.
 * @param {Totals} totals
 */
export function describeTotals({ passed, failed, skipped = [], failures = [] }) {
  const count = (reason) => skipped.filter((other) => other === reason).length;
  const reasons = [...new Set(skipped)].map((reason) => `skipped ${count(reason)}: ${reason}`);
  const named = failures.map((name) => `failed: ${name}`);
  return [...reasons, ...named, `${skipped.length} skipped, ${passed} passed, ${failed} failed`].join('\n');
}

/** @param {number} ms */
export function describeTime(ms) {
  const seconds = Math.round(ms / 1000);
  return seconds < 60 ? `${seconds} s` : `${Math.floor(seconds / 60)} min ${String(seconds % 60).padStart(2, '0')} s`;
}
