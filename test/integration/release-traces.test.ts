/** Traces that a release read correctly give the same requests today. Its parser comes from the git history. */
// @module-tag slow
import { execFileSync } from 'node:child_process';
import fc from 'fast-check';
import ts from 'typescript';
import { expect, test } from 'vitest';
import { ROOT } from '../../rig/paths.js';
import { rowsOf } from '../../src/bench/workload/csv.js';
import { csvRequests } from '../../src/bench/workload/trace-csv.js';
import { RELEASES } from '../support/releases/builds.js';

/** Loads a file of src/bench/workload/ that imports nothing. */
function moduleOf<Exports>(commit: string, file: string): Exports {
  const source = execFileSync('git', ['show', `${commit}:src/bench/workload/${file}`], { cwd: ROOT }).toString();
  const exported = {};
  new Function('exports', ts.transpile(source, { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022 }))(
    exported,
  );
  return exported as Exports;
}

/** A header, or none, and what its columns hold. */
const LAYOUTS = [
  ['', 'size id'],
  ['', 'size id verb'],
  ['', 'size id time'],
  ['', 'size id status'],
  ['size,id', 'size id'],
  ['# size,id', 'size id'],
  ['Time,Key,Size (bytes)', 'time id size'],
  ['id,key,value_len,status', 'time id size status'],
  ['url,op,length,bytes_sent', 'id verb size status'],
  ['key,size', 'id size status'],
  ['time,obj_id', 'time id'],
  ['lbn', 'id'],
] as const;

const traces = fc.record({
  layout: fc.constantFrom(...LAYOUTS),
  delimiter: fc.constantFrom(',', ';', '\t', '|'),
  title: fc.constantFrom('', '# sorted by path\n', '\n'),
  quote: fc.constantFrom('', '"'),
  prefix: fc.constantFrom('', '00', 'user:', '/a b/', '170000000'),
  decimals: fc.constantFrom('', '.0'),
  sizes: fc.array(fc.oneof(fc.integer({ min: 16, max: 9_999_999 }), fc.constantFrom(200, 512, 4_096)), {
    minLength: 1,
  }),
  keys: fc.array(fc.nat(30), { minLength: 1, maxLength: 80, size: 'max' }),
  isSorted: fc.boolean(),
});

test.for(RELEASES.filter(({ name }) => name === '3d0c1fd8'))('a trace for $name has the same requests', ({ name }) => {
  const released = moduleOf<{ csvRequests: typeof csvRequests }>(name, 'trace-csv.ts').csvRequests;
  const property = fc.property(traces, ({ layout: [header, kinds], delimiter, quote, sizes, keys, ...trace }) => {
    const sizeOf = (key: number) => sizes[key % sizes.length] ?? 0;
    const rows = (trace.isSorted ? keys.toSorted((a, b) => sizeOf(a) - sizeOf(b)) : keys).map((key, at) => {
      const cells: Record<string, unknown> = {
        size: sizeOf(key) + trace.decimals,
        id: trace.prefix + key,
        verb: 'GET',
        time: 1_700_000_000 + at,
        status: key % 5 === 0 ? 404 : 200,
      };
      return kinds
        .split(' ')
        .map((kind) => quote + cells[kind] + quote)
        .join(delimiter);
    });
    const text = trace.title + [header.replaceAll(',', delimiter), ...rows].join('\n');
    const expected = [...released(text)];
    expect(expected).toHaveLength(keys.length);
    expect([...csvRequests(text)]).toEqual(expected);
  });
  fc.assert(property, { seed: Number(process.env.HENGE_SEED ?? 37), numRuns: 2_000 });
});

test.for(RELEASES.filter(({ name }) => name === '1d6234fb'))('stray quotes are read as in $name', ({ name }) => {
  const released = moduleOf<{ rowsOf: typeof rowsOf }>(name, 'csv.ts');
  const pieces = fc.array(fc.constantFrom('a', 'b c', '"', '"', '""', '"d"', ' ', '\t', '\n', '|', '|'), {
    size: '+1',
  });
  const property = fc.property(pieces, fc.constantFrom(',', ';', '\t', '|', ' '), (parts, delimiter) => {
    const text = parts.join('').replaceAll('|', delimiter);
    expect([...rowsOf(text, delimiter)]).toEqual([...released.rowsOf(text, delimiter)]);
  });
  fc.assert(property, { seed: Number(process.env.HENGE_SEED ?? 37), numRuns: 5_000 });
});
