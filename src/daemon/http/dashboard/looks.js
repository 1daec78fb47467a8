/** The colors of nodes. A node keeps its color while the page is open, whoever joins or leaves. */
import { colorOf } from '../../../charts/chart.ts';
import { element } from './write.ts';

const looks = new Map();

/** Forgets former members, and gives each new one the first free look. */
export function assignLooks(nodes) {
  for (const name of looks.keys()) if (!nodes.some((node) => node.name === name)) looks.delete(name);
  for (const { name } of nodes.toSorted((a, b) => a.number - b.number)) {
    const taken = new Set(looks.values());
    for (let look = 0; !looks.has(name); look++) if (!taken.has(look)) looks.set(name, look);
  }
}

export const lookOf = (name) => looks.get(name);
export const nodeColor = (name) => (looks.has(name) ? colorOf(looks.get(name)) : 'var(--line)');
export const swatch = (name) => element('i', { className: 'swatch', style: `color: ${nodeColor(name)}` });
