/**
 * Reads a numeric constant from a TypeScript or C++ file. It reads the text, so a constant need not be exported or
 * compiled. The value may be arithmetic on numbers, other constants of the file and the protocol's `Limit`. Anything
 * else is an error.
 */
import { readFileSync } from 'node:fs';

/** @param {string} place like `src/ring/points.ts#WEIGHT_MAX` */
export function constantAt(place) {
  const [file, name] = place.split('#');
  try {
    return constantIn(readFileSync(new URL(`../${file}`, import.meta.url), 'utf8'), name);
  } catch (cause) {
    throw new Error(`The page of limits cannot read ${place}`, { cause });
  }
}

export function constantIn(source, name) {
  const statements = source.replace(/^\s*\/\*[\s\S]*?\*\/|\/\/.*/gm, '');
  const definitions = [...statements.matchAll(new RegExp(`(?<![\\w.:])${name}(?: =\\s+([^;]+);|: (\\d[^,}]*))`, 'g'))];
  if (definitions.length !== 1) throw new Error(`${name} has ${definitions.length} definitions`);
  const [[, assigned, property]] = definitions;
  const arithmetic = (assigned ?? property)
    .replace(/(?<=\d)['_](?=\d)/g, '')
    .replace(/\bLimit\.(\w+)/g, (_, other) => constantAt(`src/protocol/spec.ts#${other}`))
    // C++ converts timeouts with ticks(), and the page wants the milliseconds.
    .replace(/\bticks(?=\()/, '')
    .replace(/\b[A-Z][A-Z_]+\b/g, (other) => `(${constantIn(source, other)})`);
  // Division and shifts differ between the two languages.
  if (!/^[\d\s.*+()-]+$/.test(arithmetic)) throw new Error(`${name} is not plain arithmetic: ${arithmetic}`);
  return new Function(`return ${arithmetic}`)();
}
