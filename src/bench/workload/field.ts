/**
 * One value in a workload file, YAML or JSON with comments. A field knows its line, so its readers can refuse it with
 * file, line and cause. Scalars are read as they were written: `1.000` does not silently become 1.
 */
import { createRequire } from 'node:module';
import type Yaml from 'yaml';
import { withoutComments } from '../../formats/json-comments.js';
import { suggestionFor } from '../../formats/spelling.js';
import { parseDuration, parseSize, sizeAdvice } from '../../formats/units.js';
import { type Range, WorkloadError } from './workload.js';

interface Origin {
  readonly file: string;
  readonly yaml: typeof Yaml;
  readonly lines: Yaml.LineCounter;
}

export class Field {
  private constructor(
    private readonly origin: Origin,
    private readonly node: unknown,
    private readonly place: { readonly path: string; readonly line: number },
  ) {}

  static parse(file: string, text: string): Field {
    // Loaded late, like the daemon's: most commands read no YAML.
    const yaml = createRequire(import.meta.url)('yaml') as typeof Yaml;
    const lines = new yaml.LineCounter();
    // Text that is pasted from a web page has no-break spaces.
    const plain = withoutComments(text.replace(/[\u00a0\u202f]/g, ' '));
    const { contents, errors } = yaml.parseDocument(plain, {
      schema: 'failsafe',
      lineCounter: lines,
      prettyErrors: false,
    });
    const [error] = errors;
    if (error) {
      const { line } = lines.linePos(error.pos[0]);
      throw new WorkloadError(file, line, syntaxCause(error, plain.split('\n')[line - 1] ?? ''));
    }
    if (contents === null) throw new WorkloadError(file, undefined, 'it is empty');
    return new Field({ file, yaml, lines }, contents, { path: '', line: 1 });
  }

  get isMap(): boolean {
    return this.origin.yaml.isMap(this.node);
  }

  refuse(cause: string): never {
    const { path, line } = this.place;
    throw new WorkloadError(this.origin.file, line, path === '' ? cause : `${path}: ${cause}`);
  }

  /** The fields of a map, which may only have these names. */
  fields<Name extends string>(names: readonly Name[]): Partial<Record<Name, Field>> {
    const { origin, node, place } = this;
    if (!origin.yaml.isMap(node)) this.refuse(`expected "name: value" entries, out of ${names.join(', ')}`);
    const fields: Partial<Record<Name, Field>> = {};
    for (const { key, value } of node.items) {
      const name = String(key) as Name;
      const line = origin.yaml.isNode(key) ? origin.lines.linePos(key.range?.[0] ?? 0).line : place.line;
      if (!names.includes(name)) new Field(origin, key, { ...place, line }).refuse(unknown('key', name, names));
      fields[name] = new Field(origin, value, { path: place.path === '' ? name : `${place.path}.${name}`, line });
    }
    return fields;
  }

  text(): string {
    return this.optionalText() ?? this.refuse('the value is missing');
  }

  /** Undefined if the value is empty or null. */
  optionalText(): string | undefined {
    if (this.node === null) return undefined;
    if (!this.origin.yaml.isScalar(this.node)) this.refuse('expected a single value');
    const text = String(this.node).trim();
    return text === '' || (this.node.type === 'PLAIN' && /^(null|~)$/.test(text)) ? undefined : text;
  }

  oneOf<Name extends string>(names: readonly Name[]): Name {
    const text = this.text();
    return names.find((name) => name === text.toLowerCase()) ?? this.refuse(unknown('value', text, names));
  }

  /** `20000`, `20_000`, `20,000` or `2e4`. */
  count(max: number): number {
    const isCount = /^(\d+(\.00?)?|\d{1,3}([,_ ]\d{3})+|\d(\.\d+)?e\+?\d+)$/i.test(this.text());
    const count = isCount ? Number(this.text().replace(/[,_ ]/g, '')) : 0;
    if (Number.isInteger(count) && count >= 1 && count <= max) return count;
    return this.isNot(`a whole number from 1 to ${max.toLocaleString('en-US')}`);
  }

  /** A number from 0 to `max`, with or without a percent sign, which the caller looks at. */
  decimal(max: number, expected = `a number from 0 to ${max}`): number {
    const number = Number(/^(\d*\.?\d+(?:e[+-]?\d+)?) ?%?$/i.exec(this.text())?.[1]);
    return number <= max ? number : this.isNot(expected);
  }

  get isPercent(): boolean {
    return this.text().endsWith('%');
  }

  /** `20%` or `0.2`. */
  share(): number {
    const expected = 'a share above 0% and below 100%, such as 20%';
    const share = this.decimal(100, expected) / (this.isPercent ? 100 : 1);
    return share > 0 && share < 1 ? share : this.isNot(expected);
  }

  sizes(max: number): Range {
    const range = this.range(parseSize, 'a size such as 100 or 4kb, or a range such as 1kb..8kb');
    return range.max <= max ? range : this.isNot(`within the limit of ${max / 2 ** 20}mb`);
  }

  durations(): Range {
    return this.range(parseDuration, 'a duration above 0 with its unit, such as 30s, or a range such as 5m..1h');
  }

  private range(parse: (text: string) => number | undefined, expected: string): Range {
    const ends = this.text().split('..');
    const [min = 0, max = min] = ends.map((end) => parse(end) ?? 0);
    if (ends.length > 2 || min < 1 || max < 1 || !Number.isSafeInteger(max)) this.isNot(expected);
    return min <= max ? { min, max } : this.isNot('a range from low to high');
  }

  private isNot(expected: string): never {
    const advice = this.text().split('..').map(sizeAdvice).find(Boolean);
    return this.refuse(`${JSON.stringify(this.text())} is not ${expected}${advice ? `; ${advice}` : ''}`);
  }
}

function syntaxCause(error: Yaml.YAMLError, line: string): string {
  if (line.startsWith('```')) return 'remove the Markdown fence (```)';
  if (/^\s*\/\*(?!.*\*\/)/.test(line)) return 'this comment has no end, or is in YAML, where a comment starts with #';
  if (/^\s*\/[/*]/.test(line)) return 'in YAML a comment starts with #';
  return error.code === 'MULTIPLE_DOCS' ? 'a second document starts here; keep one' : error.message;
}

function unknown(what: string, name: string, names: readonly string[]): string {
  return `unknown ${what} ${JSON.stringify(name)}${suggestionFor(name, names) || `; use ${names.join(', ')}`}`;
}
