/**
 * Builds HTML so that text stays text. A report holds names from users' files, so `html` escapes every value that is
 * not itself the result of `html`. Attributes must be written in double quotes.
 */

export class Markup {
  constructor(readonly text: string) {}
}

/** False and undefined leave nothing, for parts that depend on a condition. */
export type Content = Markup | string | number | false | undefined | readonly Content[];

export function html(parts: TemplateStringsArray, ...values: readonly Content[]): Markup {
  return new Markup(parts.map((part, index) => part.replaceAll(/\n +/g, '\n') + textOf(values[index])).join(''));
}

function textOf(content: Content): string {
  if (content === false || content === undefined) return '';
  if (content instanceof Markup) return content.text;
  if (typeof content === 'object') return Array.from(content, textOf).join('');
  return String(content).replaceAll(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** The items by their keys, both in the order in which they come. */
export function grouped<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) groups.set(keyOf(item), [...(groups.get(keyOf(item)) ?? []), item]);
  return groups;
}
