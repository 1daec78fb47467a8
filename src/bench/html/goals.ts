/** The ratios and goals of a suite's cases, as one table. */
import { GOAL_TITLES, goalRows, type Report } from '../report/index.js';
import { type Section, table } from './figure.js';

export function goalSections({ cases }: Report): Section[] {
  const rows = goalRows(cases);
  return rows.length === 0 ? [] : [{ title: 'Ratios and goals', body: table(GOAL_TITLES, rows, 'figures goals') }];
}
