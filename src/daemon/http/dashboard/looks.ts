/** The colors of nodes. A node keeps its color while the page is open, whoever joins or leaves. */
import { colorOf } from '../../../charts/chart.js';
import { element } from './write.js';

const looks = new Map<string, number>();

/** Forgets former members, and gives each new one the first free look. */
export function assignLooks(nodes: readonly { readonly name: string; readonly number: number }[]): void {
  for (const name of looks.keys()) if (!nodes.some((node) => node.name === name)) looks.delete(name);
  for (const { name } of nodes.toSorted((a, b) => a.number - b.number)) {
    const taken = new Set(looks.values());
    for (let look = 0; !looks.has(name); look++) if (!taken.has(look)) looks.set(name, look);
  }
}

export const lookOf = (name: string): number | undefined => looks.get(name);

export function nodeColor(name: string): string {
  const look = looks.get(name);
  return look === undefined ? 'var(--line)' : colorOf(look);
}

export const swatch = (name: string): HTMLElement =>
  element('i', { className: 'swatch', style: `color: ${nodeColor(name)}` });
