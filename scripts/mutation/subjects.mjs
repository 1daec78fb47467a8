/** The code that `npm run test:mutation` mutates, and the tests that must notice. */

/** The pure decisions. */
export const SOURCES = [
  'absences',
  'control/admission',
  'control/blockers',
  'control/bypasses',
  'control/capacity',
  'control/changes',
  'control/cluster-state',
  'control/conditions',
  'control/coordinator',
  'control/cut-off',
  'control/deaths',
  'control/demotion',
  'control/explanations',
  'control/relief',
  'control/transitions',
  'control/value-room',
  'control/waits',
  'health/headroom',
  'health/judgement',
  'health/stalls',
  'health/timeouts',
  'worker/failover',
].map((name) => `src/cluster/${name}.ts`);

/** Quick, direct tests: no addon, simulated world, model or property. */
export const TESTS = [
  'absences',
  'blockers',
  'capacity',
  'changes',
  'coordinator',
  'cut-off',
  'decisions',
  'demotion',
  'failover',
  'headroom',
  'health',
  'judgement',
  'progress',
  'relief',
  'stalls',
  'timeouts',
  'unreported-links',
  'value-room',
].map((name) => `test/unit/cluster/${name}.test.ts`);
