/** Draws an assessment of the cluster (status/assessment.ts) for `henge status` and `henge top`. */
import { styleText } from 'node:util';
import { printableLine } from '../formats/printable.js';
import type { ClusterFinding } from '../status/assessment.js';
import type { AssessedNode } from './report.js';
import { type Column, delayText, isAlarming } from './terminal.js';

export const DELAY_COLUMNS: readonly Column[] = [
  { title: 'rtt', align: 'right', isSpare: true },
  { title: 'lag', align: 'right', isSpare: true },
];

export const delayCells = ({ roundTripMs, lagMs }: AssessedNode): string[] => [roundTripMs, lagMs].map(delayText);

export const conditionText = ({ condition, hasProblem }: AssessedNode): string =>
  styleText(hasProblem ? 'red' : condition === 'in' ? 'green' : 'yellow', condition);

export const findingLines = (findings: readonly ClusterFinding[]): string[] =>
  findings.flatMap(({ level, code, text, cause, remedy }) => [
    styleText(isAlarming({ level, code }) ? 'red' : 'yellow', printableLine(text)),
    ...[cause, remedy].flatMap((line) => (line === undefined ? [] : `  ${printableLine(line)}`)),
  ]);
