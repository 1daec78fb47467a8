/** The verdicts of the comparison with a release (test/integration/release-loads.test.ts). */
import { expect, test } from 'vitest';
import type { Build } from '../support/releases/builds.js';
import type { Tally } from '../support/releases/loads/caller.js';
import { excessesOf } from '../support/releases/loads/excess.js';
import { explains } from '../support/releases/loads/known-regressions.js';
import { Trial } from '../support/releases/loads/trial.js';

const [OLD, NEW] = [{ name: 'old' }, { name: 'new' }] as [Build, Build];
const SIDE = { client: NEW, nodes: NEW };
const KNOWN = { what: '', release: 'old', condition: '', callers: ['app'], codes: ['DEADLINE'] };

function tally(errors: number, wrong = 0, changes: Partial<Tally> = {}): Tally {
  const wrongResults = Array(wrong).fill('MISS');
  const failures = [...Array(errors).fill('DEADLINE'), ...wrongResults];
  return { side: SIDE, caller: 'app', phase: '', kind: 'get', calls: 100, failures, wrongResults, ...changes };
}

const released = (errors: number, wrong = 0, changes: Partial<Tally> = {}) =>
  tally(errors, wrong, { side: { client: OLD, nodes: OLD }, ...changes });

const measuresOf = (today: Tally, ...before: Tally[]) => excessesOf(today, before).map(({ measure }) => measure);

test('a caller that the release serves whole may have no failure', () => {
  expect(measuresOf(tally(1), released(0))).toEqual(['failures']);
});

test('another caller may have a quarter more failures, plus three', () => {
  expect([28, 29].map((errors) => measuresOf(tally(errors), released(20)))).toEqual([[], ['failures']]);
});

test('failures at a fault allow none in a later phase', () => {
  const later = { phase: 'later' };
  expect(measuresOf(tally(1, 0, later), released(20), released(0, 0, later))).toEqual(['failures']);
});

test('an error may replace a wrong result, but a wrong result no error', () => {
  expect(measuresOf(tally(20), released(0, 20))).toEqual([]);
  expect(measuresOf(tally(19, 1), released(20))).toEqual(['wrongResults']);
});

test.for([
  ['the failures that it names', tally(5), [true]],
  ['no wrong result', tally(5, 1), [false, false]],
  ['no other error', tally(0, 0, { failures: ['DEADLINE', 'REFUSED'] }), [false]],
  ['no other caller', tally(5, 0, { caller: 'other' }), [false]],
  ["nothing on the release's nodes", tally(5, 0, { side: { client: NEW, nodes: OLD } }), [false]],
] as const)('a known regression excuses %s', ([, today, verdicts]) => {
  const excesses = excessesOf(today, [released(0, 0, { caller: today.caller })]);
  expect(excesses.map((excess) => explains(KNOWN, excess))).toEqual(verdicts);
});

/** Each run is a pair of failures: today's, and the release's. Expects that the last one decides. */
function trialOf(runs: readonly (readonly [number, number])[], known: (typeof KNOWN)[] = []): Trial {
  const trial = new Trial(known);
  const decisions = runs.map(([today, before]) => {
    trial.add([tally(today)], { released: [released(before)] });
    return trial.isDecided;
  });
  expect(decisions.indexOf(true)).toBe(runs.length - 1);
  return trial;
}

const [WORSE, BOTH_WELL, BOTH_BAD] = [
  [50, 0],
  [0, 0],
  [50, 50],
] as const;

test.for([
  ['three runs prove an excess', [WORSE, WORSE, WORSE], 1],
  ['one good run clears it', [WORSE, WORSE, BOTH_WELL], 0],
  ['a bad run of the release does not clear it', [WORSE, BOTH_BAD, WORSE, WORSE], 1],
  ['bad runs of the release do not prove it', [WORSE, BOTH_BAD, BOTH_BAD, BOTH_BAD], 0],
] as const)('%s', ([, runs, proven]) => {
  expect(trialOf(runs).proven).toHaveLength(proven);
});

test('a known regression must show in one of three runs', () => {
  expect(trialOf([BOTH_WELL, WORSE], [KNOWN])).toMatchObject({ proven: [], unseen: [] });
  expect(trialOf([BOTH_WELL, BOTH_WELL, BOTH_WELL], [KNOWN]).unseen).toEqual([KNOWN]);
});

test("today's nodes must serve today's client no worse than the release's nodes do", () => {
  const trial = new Trial([]);
  const mixed = [tally(0, 0, { side: { client: NEW, nodes: OLD } })];
  trial.add([tally(50), ...mixed], { released: [released(50)], mixed });
  expect(trial.suspects).toMatchObject([{ today: { side: SIDE }, released: mixed[0] }]);
});
