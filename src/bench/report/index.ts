/** The report of a benchmark: its model, its verdict and its text. */
export { describeMachine, type Machine } from './machine.js';
export * from './model.js';
export { ReportError, readReport } from './read.js';
export { median, RULE, type Summary, summarize } from './statistics.js';
export { renderText } from './text.js';
export * from './verdict.js';
export { formatFigure, formatMachine, formatNumber, formatRatio, formatSpread, printable } from './wording.js';
