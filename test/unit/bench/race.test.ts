import { describe, expect, test } from 'vitest';
import { runLimited } from '../../../bench/compare/limit.js';
import type { CompareContext, Part } from '../../../bench/compare/part.js';
import { type Race, race } from '../../../bench/compare/race.js';
import { findingsOf } from '../../../src/bench/report/index.js';
import { rateCase, reportOf } from '../../support/bench-report.js';
import { seededRandom } from '../../support/seeded-random.js';

const SEED = 37;

/** Sides of these true speeds on a machine that drifts. A turn takes 1 ms of a clock of its own. */
function machine(seed = SEED) {
  const random = seededRandom(seed);
  const normal = () => Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
  return async (speeds: Record<string, number>, noise: number, changes: Partial<Race<string, number>> = {}) => {
    const turns: string[] = [];
    let drift = 0;
    const results = await race<string, number>({
      sides: Object.keys(speeds),
      measures: [{ better: 'higher', of: (rate) => rate }],
      rounds: { min: 5, max: 60 },
      untilMs: Number.POSITIVE_INFINITY,
      now: () => turns.length,
      play: async (side) => {
        turns.push(side);
        drift = 0.95 * drift + noise * normal();
        return (speeds[side] ?? 0) * Math.exp(drift + noise * normal());
      },
      ...changes,
    });
    const counts = Object.fromEntries([...results].map(([side, { length }]) => [side, length]));
    return { turns, counts, outcome: findingsOf(reportOf([rateCase(Object.fromEntries(results))]))[0]?.outcome };
  };
}

describe(`a race (seed ${SEED})`, () => {
  test('has Henge between its peers, and reverses the order in every round', async () => {
    const { turns } = await machine()({ henge: 1, a: 1, b: 1 }, 0, { rounds: { min: 3, max: 3 } });
    expect(turns.join(' ')).toBe('a henge b b henge a a henge b');
  });

  test('measures each turn once, so that the work between rounds does not grow', async () => {
    let measured = 0;
    const of = (rate: number) => {
      measured++;
      return rate;
    };
    const { turns } = await machine()({ henge: 1, a: 1, b: 1 }, 0.5, { measures: [{ better: 'higher', of }] });
    expect(measured).toBe(turns.length);
  });

  test('plays a baseline in every round, and lets it push out no peer', async () => {
    const changes = { sides: ['henge', 'peer'], baselines: ['floor'], rounds: { min: 12, max: 12 } };
    const { counts } = await machine()({ henge: 2, peer: 1, floor: 100 }, 0.01, changes);
    expect(counts).toEqual({ henge: 12, peer: 12, floor: 12 });
  });

  test('keeps the best peer of each group to the end', async () => {
    const changes = { groupOf: (side: string) => side.charAt(0), rounds: { min: 12, max: 12 } };
    const { counts } = await machine()({ henge: 2, a: 100, b1: 10, b2: 1 }, 0.01, changes);
    expect(counts).toEqual({ henge: 12, a: 12, b1: 12, b2: 3 });
  });

  test('takes more rounds on a noisier machine, and as many whoever leads', async () => {
    const roundsAt = async (peer: number, noise: number) => (await machine()({ henge: 100, peer }, noise)).counts.henge;
    const noisy = await roundsAt(100, 0.1);
    expect(await roundsAt(100, 0.01)).toBe(10);
    expect(noisy).toBeGreaterThan(10);
    expect([await roundsAt(20, 0.1), await roundsAt(500, 0.1)]).toEqual([noisy, noisy]);
  });

  test.each([
    [41, 20],
    [0, 5],
  ])('with %i ms ends after %i rounds', async (untilMs, rounds) => {
    expect((await machine()({ henge: 1, peer: 1 }, 1, { untilMs })).counts).toEqual({ henge: rounds, peer: rounds });
  });

  test('drops clearly slower peers, and is judged against the fastest', async () => {
    const { counts, outcome } = await machine()({ henge: 100, slow: 20, fast: 150, slower: 10 }, 0.02);
    expect(counts).toEqual({ henge: 12, slow: 3, fast: 12, slower: 3 });
    expect(outcome).toBe('loss');
  });

  test('keeps a slow peer that is the best in another measure', async () => {
    const measures = (['higher', 'lower'] as const).map((better) => ({ better, of: (rate: number) => rate }));
    const { counts } = await machine()({ henge: 100, fast: 90, middle: 30, slow: 10 }, 0.01, { measures });
    expect(counts).toEqual({ henge: 10, fast: 10, middle: 3, slow: 10 });
  });

  test.each([1, 7])('of Henge against %i of its equals shows no difference, wherever it stops', async (twins) => {
    const RACES = 200;
    const play = machine();
    const speeds = Object.fromEntries(Array.from({ length: twins + 1 }, (_, at) => [`henge-${at}`, 100]));
    const outcomes: unknown[] = [];
    const rounds = { min: 5, max: 100 };
    while (outcomes.length < RACES) outcomes.push((await play(speeds, 0.07, { rounds })).outcome);
    const share = (outcome: string) => outcomes.filter((one) => one === outcome).length / RACES;
    expect(share('win')).toBe(0);
    expect(share('loss')).toBeLessThan(0.02);
    expect(share('tie')).toBeGreaterThan(0.95);
  });
});

test('a part that hangs ends at the time limit, and its servers stop', async () => {
  const stopped: string[] = [];
  let scope: CompareContext | undefined;
  const run: Part['run'] = (given) => {
    scope = given;
    given.defer(() => void stopped.push('server'));
    return new Promise(() => undefined);
  };
  const context = { defer: () => undefined, progress: () => undefined } as unknown as CompareContext;

  const running = runLimited({ name: 'stuck', seconds: () => 1, run }, context, performance.now() + 200);

  await expect(running).rejects.toThrow('time limit');
  expect(stopped).toEqual(['server']);
  expect(() => scope?.progress('a further step')).toThrow('time limit');
});
