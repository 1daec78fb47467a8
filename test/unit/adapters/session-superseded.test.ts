/** What a repeated save finds, compared with the record that it was to replace. */
import { expect, it } from 'vitest';
import { isSuperseded } from '../../../src/adapters/session/superseded.js';
import type { Version } from '../../../src/index.js';

const recordOf = (epoch: number, user: string, cookie = {}) => ({
  stored: { version: `${epoch}`.padStart(8, '0').padEnd(28, '0') as Version },
  data: { user, cookie },
});
const SAVED = JSON.stringify({ user: 'ada', cookie: {} });
const REPLACED = recordOf(5, 'old');

it('a repeated save yields to a later record with other data', () => {
  expect(isSuperseded(recordOf(6, 'eve'), REPLACED, SAVED)).toBe(true);
});

it('a repeated save does not yield to an older record that a failover brought back', () => {
  expect(isSuperseded(recordOf(4, 'older'), REPLACED, SAVED)).toBe(false);
});

it('a repeated save does not yield to its own record, which may lack its second copy', () => {
  expect(isSuperseded(recordOf(6, 'ada', { secure: true }), REPLACED, SAVED)).toBe(false);
});
