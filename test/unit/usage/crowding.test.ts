/** A finding names the group that pushes out another, and keeps silent if the cache is just too small. */
import { expect, test } from 'vitest';
import { hitRatioAfter } from '../../../src/cli/plan/hit-ratio.js';
import { crowdingOf } from '../../../src/usage/crowding.js';
import { Tally } from '../../../src/usage/figures.js';
import { findingsOf } from '../../../src/usage/findings.js';
import type { UsageGroup, UsageQuota } from '../../../src/usage/report.js';

const WHOLE = 16e6;

/** `loss`: the share of its reads that miss an evicted key. */
function group(prefix: string, { share = 0, itemBytes = 200, reads = 200_000, loss = 0, neverRead = 0 }): UsageGroup {
  const none = new Tally().figures(0);
  const [bytes, evicted] = [share * WHOLE, loss * reads];
  const counts = { items: bytes / itemBytes, reads, hits: reads - evicted, misses: { ...none.misses, evicted } };
  return { ...none, ...counts, prefix, bytes, memoryBytes: bytes, neverRead };
}

function quota(prefix: string, share: number, limits: Partial<UsageQuota>): UsageQuota {
  const none = { minBytes: null, maxBytes: null, minShare: null, maxShare: null };
  const held = { items: 1, bytes: share * WHOLE, memoryBytes: share * WHOLE, evictedItems: 1, evictedBytes: 1 };
  return { prefix, share, ...none, ...held, ...limits };
}

const shop = (prefix = 'shop:page:', share = 0.05) =>
  group(prefix, { share, itemBytes: 20_000, reads: 2_000, loss: 0.4 });
const flood = (prefix = 'crawl:', share = 0.95) => group(prefix, { share, loss: 0.25, neverRead: 0.6 });
const notesOf = (groups: UsageGroup[], ...quotas: UsageQuota[]) => crowdingOf({ groups, quotas }, WHOLE);

test.for([
  ['shop:page:', 'crawl:', 'shop:page: --min 50%'],
  ['(db3):shop:*:page:', 'crawl:', 'shop: --min 50%'],
  ["GET /it's/", 'crawl:', "'GET /it'\\''s/' --min 50%"],
  ['-x:\\x1b:', 'crawl:', '--min 50% -- -x:'],
  ['', 'crawl:', 'crawl: --max 50%'],
  ['tenant:*:page:', 'tenant:7:page:', 'tenant:7:page: --max 50%'],
  ['t:*:page:', 't:*:crawl:', undefined],
] as const)('the command for %s beside %s can be pasted', ([victim, cause, words]) => {
  const notes = notesOf([flood(cause), shop(victim)]);
  expect(notes).toMatchObject([{ code: 'pushed-out' }]);
  expect(notes[0]?.text).toContain(`${cause} pushes out ${victim || '(other)'}`);
  expect(notes[0]?.text.split('henge quota set ')[1]).toBe(words);
});

test('a victim needs neither items nor many reads, and a flood needs no reads', () => {
  const groups = [group('log:', { share: 1, reads: 0, neverRead: 1 }), group('shop:', { reads: 40, loss: 1 })];
  expect(notesOf(groups)).toMatchObject([{ text: expect.stringContaining('set shop: --min 50%') }]);
});

test('a minimum that would not fit beside the others gives way to a maximum', () => {
  const notes = notesOf([flood(), shop()], quota('bank:', 0, { minShare: 0.6 }));
  expect(notes[0]?.text).toContain('set crawl: --max 50%');
});

test.for([
  ['crawl:', 'crawl:'],
  ['', 'bank:'],
] as const)('a minimum that leaves no remedy against "%s" is named', ([cause, holder]) => {
  const notes = notesOf([flood(cause), shop()], quota(holder, 0.9, { minShare: 0.8 }));
  expect(notes[0]?.text).toContain(`The minimum of ${holder} is in the way: lower it`);
});

test.for<[string, UsageGroup[]]>([
  ['one group', [flood()]],
  ['a large group beside a small one that hits', [flood(), group('user:', { share: 0.05 })]],
  ['a group that needs many times the memory', [group('a:', { share: 0.7 }), group('b:', { share: 0.3, loss: 0.9 })]],
  [
    'groups that suffer evenly',
    [0.8, 0.2].map((share) => group(`g${share}:`, { share, reads: share * 1e6, loss: 0.4, neverRead: 0.4 })),
  ],
])('nobody is blamed for %s', ([, groups]) => {
  expect(notesOf(groups)).toEqual([]);
});

test.for([
  quota('shop:', 0.25, { minShare: 0.4 }),
  quota('shop:', 0.25, { minBytes: 0.25 * WHOLE }),
  quota('crawl:', 0.75, { maxShare: 0.4 }),
])('the misses from before a quota are no finding (%#)', (one) => {
  const notes = notesOf([flood('crawl:', 0.75), shop('shop:page:', 0.25)], one);
  expect(notes.filter(({ code }) => code === 'pushed-out')).toEqual([]);
});

test('a group that misses because of its own maximum is told so', () => {
  expect(notesOf([flood(), shop()], quota('shop:', 0.05, { maxShare: 0.05 }))).toMatchObject([
    { code: 'at-maximum', text: expect.stringContaining('the quota shop: has reached its maximum of 5 %') },
  ]);
});

const curve = [1, 2, 4].map((memoryFactor) => ({ memoryFactor, hitRatio: memoryFactor === 1 ? 0.4 : 0.8 }));
const curveNotes = [{ code: 'quotas' as const, text: 'no quotas' }];

test.for([
  ['far from its maximum', quota('a:', 0.2, { maxShare: 0.9 }), false, 'from 40 % to 80 %'],
  ['with half of the misses', quota('a:', 0.2, { maxBytes: 0.2 * WHOLE }), false, 'from 40 % to 60 %'],
  ['inside a group', quota('a:7', 0.2, { maxShare: 0.2 }), false, 'from 40 % to 60 %'],
  ['with all misses', quota('a', 0.2, { maxShare: 0.2 }), false, undefined],
  ['beside a report of some keys', quota('a:', 0.2, { maxShare: 0.9 }), true, undefined],
] as const)(
  'more memory is promised only for the misses that no maximum causes: a quota %s',
  ([, one, isPartial, gain]) => {
    const groups = ['a:', 'ab:'].map((prefix) => group(prefix, { share: 0.2, loss: 0.6 }));
    const total = group('', { share: 0.4, reads: 400_000, loss: 0.6 });
    const notes = findingsOf({ total, groups, curve, curveNotes, quotas: [one], isPartial }, WHOLE);
    expect(notes.find(({ code }) => code === 'more-memory')?.text.split('hit ratio ')[1]).toBe(gain);
  },
);

test('a plan repeats that the curve assumes no quotas', () => {
  expect(hitRatioAfter({ curve, curveNotes, incomplete: [] }, [], new Map()).hitRatioNotes).toEqual(curveNotes);
});

test('a share of some keys is not called a share of the memory', () => {
  const total = group('cart:', { share: 0.03, neverRead: 1 });
  const [note] = findingsOf({ total, groups: [total], curve, curveNotes, quotas: [], isPartial: true }, WHOLE);
  expect(note?.text).toContain('cart: takes 100 % of the bytes in this report');
});
