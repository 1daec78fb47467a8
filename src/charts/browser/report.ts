/** The script of a benchmark report. It draws each figure's chart, and folds away the table that holds its numbers. */
import { Plot } from './plot.js';

for (const frame of document.querySelectorAll<HTMLElement>('[data-chart]')) {
  frame.hidden = false;
  new Plot(frame, JSON.parse(frame.dataset.chart ?? ''));
}
for (const numbers of document.querySelectorAll<HTMLDetailsElement>('details.numbers')) numbers.open = false;
