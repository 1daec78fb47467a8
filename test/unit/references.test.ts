/** The generators of the reference read the source correctly, and refuse what they would get wrong. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../../rig/paths.js';

const load = (part: string) => import(join(ROOT, `scripts/reference-${part}.mjs`));
const [{ constantIn }, { meaningsIn }, { findingsPage }, { demandDescriptions }, { pathsIn }] = await Promise.all(
  ['constants', 'errors', 'findings', 'markdown', 'routes'].map(load),
);

test.for([
  ['/** MAX = 1; */\nconst OTHER_MAX = 2;\nconst MAX =\n  4 * 2 ** 10;', 4_096],
  ['const Limit = { MAX: 65_535, MIN: 1 };', 65_535],
  ["constexpr int KIB = 1'024;\nconstexpr int MAX = 3 * KIB;  // MAX = 1;", 3_072],
  ["constexpr uint32_t MAX = ticks(5'000);", 5_000],
] as const)('a limit is read from %j', ([source, value]) => {
  expect(constantIn(source, 'MAX')).toBe(value);
});

test.for([
  ['const MIN = 1;', '0 definitions'],
  ['int MAX = 1; int MAX = 2;', '2 definitions'],
  ['int MAX = 7 / 2;', 'not plain arithmetic'],
  ['const MAX = compute();', 'not plain arithmetic'],
])('no limit is guessed from %j', ([source, message]) => {
  expect(() => constantIn(source, 'MAX')).toThrow(message);
});

test('the meaning of an error has all its lines, however they are indented', () => {
  expect(meaningsIn('/**\n * - `A`: one\n * two.\n * - `B`: three.\n *\n *     Four.\n */')).toEqual([
    ['A', 'one two'],
    ['B', 'three. Four'],
  ]);
  expect(() => meaningsIn('/**\n * - `A`: too large when\n */')).toThrow('mid-sentence');
});

test('a finding without a description is refused, and so is a description of nothing', () => {
  expect(() => findingsPage({ stringsOf: () => ['new-code'] })).toThrow('Describe new-code');
  expect(() => demandDescriptions({ found: [], described: ['old'], where: 'it' })).toThrow('it describes old');
});

test('routes are found in strings and in patterns, but not in comments', () => {
  const source = String.raw`const pages = { '/a': 1 }, path = /^\/b\/([^/]*)\/(c|d\/e)$/; // '/f'`;
  expect(pathsIn(source)).toEqual(['/a', '/b/NAME/c', '/b/NAME/d/e']);
});
