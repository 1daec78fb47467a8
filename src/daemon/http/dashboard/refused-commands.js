/** The table of the Redis commands that the cluster has refused in the last hour, and what to do about them. */
import { count, duration } from '../../../formats/wording.js';
import { $, element, fill, fillList } from './write.ts';

const ROWS_MAX = 12;

export function drawRefusedCommands(refusals) {
  $('redis-refused').hidden = refusals.length === 0;
  fill('redis-summary', refusals.length > ROWS_MAX ? `the top ${ROWS_MAX} of ${refusals.length}` : '');
  fill('redis-commands', ...refusals.slice(0, ROWS_MAX).map(rowOf));
  const advice = new Set(refusals.map(({ text, remedy }) => `${text}: ${remedy}`));
  fillList('redis-remedies', [...advice]);
}

const rowOf = (refusal) =>
  element('tr', { key: `${refusal.command} ${refusal.text}` }, [
    element('td', { className: 'long', textContent: refusal.command }),
    element('td', { className: 'wrapping', textContent: refusal.text }),
    element('td', { className: 'breakable wide', textContent: refusal.clients.join(', ') || '–' }),
    element('td', { className: 'number', textContent: count(refusal.count) }),
    element('td', { className: 'number wide', textContent: `${duration(refusal.agoMs)} ago` }),
  ]);
