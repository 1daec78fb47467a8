/** The box that explains a key, in the words of `henge explain`. */

import { printableLine } from '../../../formats/printable.js';
import { ask } from './ask.js';
import { $ } from './write.js';

let lastQuestion = 0;

export async function explainKey(event) {
  event.preventDefault();
  const question = ++lastQuestion;
  const shown = await ask(`/v1/explain?${new URLSearchParams({ key: $('explain-key').value })}`).then(
    ({ lines }) => ({ textContent: lines.join('\n'), className: '' }),
    ({ message }) => ({ textContent: printableLine(message), className: 'trouble' }),
  );
  if (question === lastQuestion) Object.assign($('explanation'), shown);
}
