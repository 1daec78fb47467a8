/** The report of a benchmark: its model, its verdict and its text. */
export { describeMachine, type Machine } from './machine.js';
export * from './model.js';
export { median, RULE, type Summary, spread, summarize } from './statistics.js';
