import { expect, test } from 'vitest';
import { checkEntries, type SeenEntry } from './entries.js';

const ENTRY: SeenEntry = { key: 'k', version: '01', value: 1, tags: ['a'] };

test.for<[string, boolean, Partial<SeenEntry>]>([
  ['the same entry', false, {}],
  ['another value at another version', false, { version: '02', value: 2 }],
  ['another key at the same version', false, { key: 'l', value: 2 }],
  ['another value at the same version', true, { value: 2 }],
  ['other tags at the same version', true, { tags: ['b'] }],
])('a second read of %s is a fault: %s', ([, isFault, second]) => {
  expect(checkEntries([ENTRY, { ...ENTRY, ...second }])).toHaveLength(Number(isFault));
});
