/** The report of a benchmark: its model, its verdict and its text. */
export { type Figure, figureOf, GOAL_TITLES, goalRows, overallRatioOf, ratiosOf } from './figures.js';
export { chartIntervalMs, figuresOfLoads, type Loads } from './loads.js';
export { describeMachine, type Machine } from './machine.js';
export { caseOf, type Measurement, type SuiteRun, suiteReport } from './measurements.js';
export * from './model.js';
export { ReportError, readReport } from './read.js';
export {
  judge,
  marginOf,
  median,
  pairedRatio,
  ROUNDS_MIN,
  RULE,
  type Summary,
  summarize,
  UNPAIRED_RULE,
} from './statistics.js';
export { renderText } from './text.js';
export * from './verdict.js';
export {
  asPrinted,
  formatFigure,
  formatMachine,
  formatNumber,
  formatQuotient,
  formatSettings,
  formatSpread,
  printable,
} from './wording.js';
