/** The table of the Redis commands that the cluster has refused in the last hour, and what to do about them. */
import { count, duration } from '../../../formats/wording.js';
import { ask } from './ask.js';
import { $, element } from './write.js';

const ROWS_MAX = 12;

/** Asks only while the cluster has the finding. After a failed request the table stays as it is. */
export async function refreshRefusedCommands({ findings }) {
  const hasAny = findings.some(({ code }) => code === 'redis-refused');
  const response = hasAny ? await ask('/v1/refusals').catch(() => undefined) : { refusals: [] };
  if (response) draw(response.refusals);
}

function draw(refusals) {
  $('redis-refused').hidden = refusals.length === 0;
  $('redis-summary').textContent = refusals.length > ROWS_MAX ? `the top ${ROWS_MAX} of ${refusals.length}` : '';
  $('redis-commands').replaceChildren(...refusals.slice(0, ROWS_MAX).map(rowOf));
  const advice = new Set(refusals.map(({ text, remedy }) => `${text}: ${remedy}`));
  $('redis-remedies').replaceChildren(...[...advice].map((textContent) => element('li', { textContent })));
}

const rowOf = (refusal) =>
  element('tr', {}, [
    element('td', { className: 'long', textContent: refusal.command }),
    element('td', { className: 'wrapping', textContent: refusal.text }),
    element('td', { className: 'breakable wide', textContent: refusal.clients.join(', ') || '–' }),
    element('td', { className: 'number', textContent: count(refusal.count) }),
    element('td', { className: 'number wide', textContent: `${duration(refusal.agoMs)} ago` }),
  ]);
