/** Limits as people write them, and quotas that are impossible. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { type Quota, QuotaLimit } from '../../../src/cluster/index.js';
import { parseLimit, whyImpossible, whyNoPrefix, whyTooMuch } from '../../../src/status/quotas.js';
import { forAll } from '../../support/for-all.js';

const MIB = 2 ** 20;

const quota = (min: string, max = 'none'): Quota => ({
  prefix: 'a:',
  min: parseLimit(min) ?? undefined,
  max: parseLimit(max) ?? undefined,
});

test.for([
  ['30%', { share: 0.3 }],
  [' 1,1 % ', { share: 0.011 }],
  ['100%', { share: 1 }],
  ['2 GB', { bytes: 2_048 * MIB }],
  ['65536', { bytes: 65_536 }],
  ['30b', { bytes: 30 }],
  ['None', null],
] as const)('the limit %s is read', ([text, limit]) => {
  expect(parseLimit(text)).toEqual(limit);
});

test.for(['', '0', '0%', '0mb', '-5%', '-1gb', '100.1%', '30', '0.3', '%', '1e3%', '9999999999tb'])(
  'the limit "%s" is refused',
  (text) => {
    expect(() => parseLimit(text)).toThrow(RangeError);
  },
);

test('any text gives a limit that the record takes, or a RangeError', () => {
  forAll(fc.stringMatching(/^-?[\d., ]{0,20}(%|b|kb|tb|e9)?$/), (text) => {
    try {
      QuotaLimit.parse(parseLimit(text));
    } catch (error) {
      expect(error).toBeInstanceOf(RangeError);
    }
  });
});

test.for([
  ['', /empty/],
  ['é'.repeat(101), /200 bytes/],
  ['\ud800', /Unicode/],
  ['shop:*:cart', /literal.*'shop:'/],
] as const)('the prefix %j is refused', ([prefix, why]) => {
  expect(whyNoPrefix(prefix)).toMatch(why);
});

test.for([
  ['50%', '50%', true],
  ['51%', '50%', false],
  ['2mb', '1mb', false],
  ['50%', '50mb', true],
  ['50%', '49mb', false],
  ['51mb', '50%', false],
] as const)('in 100 MiB, a minimum of %s with a maximum of %s is possible: %s', ([min, max, isPossible]) => {
  expect(whyImpossible(quota(min, max), 100 * MIB) === undefined).toBe(isPossible);
});

test('minimums may fill the cluster, but not exceed it', () => {
  const why = (...limits: string[]) =>
    whyTooMuch(
      [],
      limits.map((min) => quota(min)),
      100 * MIB,
    );
  expect([why(...Array(20).fill('5%')), why('60%', '40mb')]).toEqual([undefined, undefined]);
  expect(why('60%', '41%')).toContain('101 %');
  expect(why('60%', '41mb')).toContain('60 % and 41.0 MiB, but the cluster holds 100 MiB');
  expect(why(...Array(65).fill('1%'))).toContain('at most 64');
});

test('minimums that no longer fit may be lowered, but not raised', () => {
  expect(whyTooMuch([quota('300mb')], [quota('200mb')], 100 * MIB)).toBeUndefined();
  expect(whyTooMuch([quota('300mb')], [quota('301mb')], 100 * MIB)).toBeDefined();
});
