/** Groups of keys are found without configuration, are few, and lose nothing. */
import { expect, test } from 'vitest';
import { Tally } from '../../../src/usage/figures.js';
import { type Grouping, groupsOf } from '../../../src/usage/groups.js';
import { GroupPattern } from '../../../src/usage/parts.js';
import { seededRandom } from '../../support/seeded-random.js';

function itemsByGroup(items: Record<string, number>, grouping?: Grouping) {
  const tallies = Object.entries(items).map(([shape, n]) => [shape, new Tally().addItems([n, n, n, 0, 0])] as const);
  return Object.fromEntries(
    [...groupsOf(new Map(tallies), grouping)].map(([name, one]) => [name, one.figures(0).items]),
  );
}

const many = (count: number, shapeOf: (at: number) => string, items: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [shapeOf(at), items]));

test('a branch with a real share gets a row, and small ones count for their parent', () => {
  const items = { 'user:': 5_000, 'user:*:': 100, 'shop:product:': 4_000, 'shop:rate:': 10, 'shop:flag:': 10, '': 1 };
  expect(itemsByGroup(items)).toEqual({ 'user:': 5_100, 'shop:product:': 4_000, 'shop:': 20, '': 1 });
});

test('a part with very many values is an id, and only a large tenant keeps its name', () => {
  const items = { ...many(5_000, (at) => `tenant:t${at}:cart:`, 10), 'tenant:acme:cart:': 9_000 };
  expect(itemsByGroup(items)).toEqual({ 'tenant:*:cart:': 50_000, 'tenant:acme:cart:': 9_000 });
  expect(itemsByGroup(items, { isForLabels: true })).toEqual({ 'tenant:*:cart:': 59_000 });
});

test('a token that looks like a word becomes no label', () => {
  const items = { 'session:': 100, 'session:opensesame:': 3, 'letmein:': 2 };
  expect(itemsByGroup(items, { isForLabels: true })).toEqual({ 'session:': 103, '': 2 });
});

test('the beginning of a random token, and a numbered name, become no labels', () => {
  const items = { session_: 100, session_qwe_: 100, ...many(5, (at) => `shard:s${at}:`, 100) };
  expect(itemsByGroup(items, { isForLabels: true })).toEqual({ session_: 200, 'shard:': 500 });
});

test.for([1, 2, 3, 4, 5])('any shapes give a bounded number of rows with all items (seed %i)', (seed) => {
  const random = seededRandom(seed);
  const shapeOf = () =>
    Array.from({ length: random() * 12 }, () => 'aab*::/{}\xff'[Math.floor(random() * 10)]).join('');
  const items = many(3_000, shapeOf, 7);
  const rows = Object.values(itemsByGroup(items, { rowsMax: 3 * seed }));
  expect(rows.length).toBeLessThanOrEqual(3 * seed);
  expect(rows.reduce((sum, one) => sum + one)).toBe(7 * Object.keys(items).length);
});

test('a star is an id only as a whole part', () => {
  const pattern = new GroupPattern('a.b:*:cart:');
  expect(pattern.literal).toBe('a.b:');
  const fitted = ['a.b:t1:cart:x:', 'a.b:*:list:', 'axb:*:cart:'].map((shape) => pattern.apply(shape));
  expect(fitted).toEqual(['a.b:*:cart:x:', undefined, undefined]);
  expect(new GroupPattern('a*:').literal).toBe('a*:');
});
