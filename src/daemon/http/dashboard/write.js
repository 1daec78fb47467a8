/** Finds and makes elements of the page. Text from the cluster only ever becomes printable text, never markup. */
import { printableLine } from '../../../formats/printable.js';

export const $ = (id) => document.getElementById(id);

const shown = (content) => (typeof content === 'string' ? printableLine(content) : content);

export function element(tag, properties = {}, children = []) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(properties)) made[name] = shown(value);
  made.append(...children.map(shown));
  return made;
}

const SHORT = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });

/** `1.2K` */
export const short = (number) => SHORT.format(number);
