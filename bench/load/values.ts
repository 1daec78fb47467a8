/** Values like those that apps cache. Each is made from a seed, so that keys hold different content. */

import { TEXTS } from './texts.js';

export const VALUES = {
  ...TEXTS,
  row: (seed: number) => rowOf(seed),
  rows20: (seed: number) => listOf(20, (index) => rowOf(20 * seed + index)),
  rows500: (seed: number) => listOf(500, (index) => rowOf(500 * seed + index)),
  text: (seed: number) => listOf(8_900, (index) => `<li id="${seed + index}">${wordsOf(index, 12)}</li>`).join('\n'),
  response: responseOf,
  bytes: (seed: number) => Buffer.alloc(900_000, idOf(seed)),
  /** No two keys are equal, within a value or between values. */
  dictionary: (seed: number) =>
    Object.fromEntries(
      listOf(200, (index) => [`sku-${idOf(200 * seed + index)}`, index % 2 === 0 ? index * 7 : wordsOf(index, 2)]),
    ),
} as const;

export type ValueName = keyof typeof VALUES;

const WORDS = 'stone circle lintel sarsen avenue barrow solstice chalk ditch antler plain'.split(' ');

const listOf = <T>(length: number, itemOf: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => itemOf(index));

const wordsOf = (seed: number, count: number): string =>
  listOf(count, (index) => WORDS[(seed + index * (1 + (seed % 7))) % WORDS.length]).join(' ');

const idOf = (seed: number): string => (Math.imul(seed + 1, 0x9e3779b1) >>> 0).toString(16).padStart(8, '0');

const timeOf = (seed: number): string => new Date(1_700_000_000_000 + seed * 61_001).toISOString();

/** A query's row with eight fields, of about 250 bytes as JSON. */
function rowOf(seed: number): object {
  return {
    id: 100_000 + seed,
    name: wordsOf(seed, 3),
    email: `user-${idOf(seed)}@example.com`,
    balance: (seed % 9_973) + 0.25,
    isActive: seed % 3 !== 0,
    createdAt: timeOf(seed),
    tags: wordsOf(seed + 1, 3).split(' '),
    address: { street: `${seed % 200} ${wordsOf(seed, 2)}`, city: wordsOf(seed, 1), zip: 10_000 + (seed % 80_000) },
  };
}

/** A GraphQL response that is nested eleven deep, with many shapes, optional fields and some text beyond ASCII. */
function responseOf(seed: number): object {
  const userOf = (id: number) => ({
    login: `user-${idOf(id)}`,
    avatar: { url: `https://images.example.com/u/${idOf(id)}?size=80`, width: 80, height: 80 },
    ...(id % 3 === 0 && { company: { name: `Bäckerei ${wordsOf(id, 1)}`, isVerified: true } }),
  });
  const commentOf = (id: number) => ({ body: wordsOf(id, 8 + (id % 20)), author: userOf(id), editedAt: null });
  const issueOf = (id: number) => ({
    number: id,
    title: wordsOf(id, 5),
    state: id % 2 === 0 ? 'OPEN' : 'CLOSED',
    ...(id % 2 === 1 && { closedAt: timeOf(id) }),
    author: userOf(id),
    labels: listOf(id % 3, (index) => ({ name: wordsOf(id + index, 1), color: idOf(index).slice(2) })),
    comments: { totalCount: id % 4, nodes: listOf(id % 4, (index) => commentOf(id + index)) },
  });
  const edges = listOf(10, (index) => ({ cursor: idOf(seed + index), node: issueOf(10 * seed + index) }));
  const issues = { pageInfo: { hasNextPage: true, endCursor: idOf(seed) }, edges };
  return {
    data: { repository: { name: wordsOf(seed, 2), owner: userOf(seed), issues } },
    extensions: { cost: { requested: 112, remaining: 4_888, resetAt: timeOf(seed) } },
  };
}
