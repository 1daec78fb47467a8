/** Finds, makes and fills elements of the page. The cluster's text only ever becomes printable text, never markup. */
import { printableLine } from '../../../formats/printable.js';
import { patchChildren } from './patch.js';

export type Content = Node | string | number;

export const $ = (id: string): HTMLElement => document.getElementById(id) as HTMLElement;

const nodeOf = (content: Content): Node =>
  content instanceof Node ? content : new Text(printableLine(String(content)));

/** The property `key` identifies a row from one update to the next. */
export function element(
  tag: string,
  { key, ...properties }: Readonly<Record<string, unknown>> = {},
  children: readonly Content[] = [],
): HTMLElement {
  const made = document.createElement(tag);
  if (key !== undefined) made.dataset.key = String(key);
  for (const [name, value] of Object.entries(properties)) {
    Reflect.set(made, name, typeof value === 'string' ? printableLine(value) : value);
  }
  made.append(...children.map(nodeOf));
  return made;
}

/** Updates the content of the element with this id in place. All that is drawn repeatedly goes through here. */
export const fill = (id: string, ...content: readonly Content[]): void => patchChildren($(id), content.map(nodeOf));

/** Fills a list with lines of text. Their figures may change. */
export function fillList(id: string, lines: readonly string[]): void {
  fill(id, ...lines.map((line) => element('li', { key: line.replace(/[\d.,]+/g, '') }, [line])));
}

const SHORT = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });

/** `1.2K` */
export const short = (number: number): string => SHORT.format(number);

/** `14:03:59` */
export const timeOfDay = (atMs: number): string => new Date(atMs).toLocaleTimeString('en-GB');

const DATE_AND_TIME = new Intl.DateTimeFormat('en-GB', { dateStyle: 'short', timeStyle: 'medium' });

/** `31/01/2027, 14:03:59` */
export const dateAndTime = (atMs: number): string => DATE_AND_TIME.format(atMs);

/** Ends a text with one full stop. */
export const sentence = (text: string): string => text.replace(/(?<![.?!])$/, '.');
