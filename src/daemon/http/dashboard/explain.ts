/** The box that explains a key, in the words of `henge explain`. */
import { printableLine } from '../../../formats/printable.js';
import { ask } from './ask.js';
import { $, fill, sentence, timeOfDay } from './write.js';

/** An explanation is never updated, so it is marked as old after this time. */
const CURRENT_MS = 15_000;

let lastQuestion = 0;
let aging: ReturnType<typeof setTimeout> | undefined;

export async function explainKey(event: Event): Promise<void> {
  event.preventDefault();
  const question = ++lastQuestion;
  const key = ($('explain-key') as HTMLInputElement).value;
  const show = (textContent: string, className = '', time = ''): void => {
    if (question !== lastQuestion) return;
    Object.assign($('explanation'), { textContent, className });
    fill('explained-at', time);
    const { dataset } = $('explained');
    delete dataset.old;
    clearTimeout(aging);
    if (time !== '') aging = setTimeout(() => Object.assign(dataset, { old: `old: ${time}` }), CURRENT_MS);
  };
  show('Waiting for the nodes …');
  await ask<{ lines: string[] }>(`/v1/explain?${new URLSearchParams({ key })}`).then(
    ({ lines }) => show(lines.join('\n'), '', `as of ${timeOfDay(Date.now())}`),
    ({ message }: Error) => show(sentence(`The key cannot be explained: ${printableLine(message)}`), 'trouble'),
  );
}
