/** The box that explains a key, in the words of `henge explain`. */
import { printableLine } from '../../../formats/printable.js';
import { ask } from './ask.js';
import { $, fill, sentence, timeOfDay } from './write.js';

let lastQuestion = 0;

export async function explainKey(event: Event): Promise<void> {
  event.preventDefault();
  const question = ++lastQuestion;
  const key = ($('explain-key') as HTMLInputElement).value;
  const show = (textContent: string, className = '', time = ''): void => {
    if (question !== lastQuestion) return;
    Object.assign($('explanation'), { textContent, className });
    fill('explained-at', time);
  };
  show('Waiting for the nodes …');
  await ask<{ lines: string[] }>(`/v1/explain?${new URLSearchParams({ key })}`).then(
    ({ lines }) => show(lines.join('\n'), '', `as of ${timeOfDay(Date.now())}`),
    ({ message }: Error) => show(sentence(`The key cannot be explained: ${printableLine(message)}`), 'trouble'),
  );
}
