import { describe, expect, test } from 'vitest';
import { type Case, renderText, verdictOf } from '../../../src/bench/report/index.js';
import { around, contender, rateCase, reportOf, timeline } from '../../support/bench-report.js';
import { seededRandom } from '../../support/seeded-random.js';

const verdictOn = (rounds: Case['rounds'], changes: Partial<Case> = {}) =>
  verdictOf(reportOf([rateCase(rounds, changes)]));

describe('a verdict', () => {
  test('compares with the best peer, not with the one that flatters', () => {
    const { losses } = verdictOn({ henge: around(100), slow: around(20), fast: around(150) });
    expect(losses.map(({ text }) => text)).toEqual(['1.50 × worse: 100 calls/s against 150 calls/s for fast']);
  });

  test('takes the lowest as the best where lower is better', () => {
    const { wins } = verdictOn({ henge: around(1), slow: around(9), fast: around(2) }, { better: 'lower', unit: 'ms' });
    expect(wins.map(({ text }) => text)).toEqual(['2.00 × better: 1 ms against 2 ms for fast']);
  });

  test('is a loss if a steady peer wins, even when a noisy one has the best median', () => {
    const { losses } = verdictOn({ henge: around(100), noisy: [90, 160, 160, 170, 200], steady: around(150) });
    expect(losses.map(({ peer }) => peer?.contender.id)).toEqual(['steady']);
  });

  test('judges the first Henge, not the best of several', () => {
    expect(verdictOn({ henge: around(100), 'henge-tuned': around(400), peer: around(200) }).losses).toHaveLength(1);
  });

  test.each([
    ['the rounds overlap', [100, 200, 200, 200, 200], [100, 100, 100, 100, 101]],
    ['the medians are closer than the spread', [111, 112, 115, 140, 150], [90, 95, 100, 105, 110]],
    ['the medians are within 5 %', [104, 104, 104, 104, 104], [100, 100, 100, 100, 100]],
    ['three rounds are closer than both spreads together', [120, 130, 140], [90, 100, 110]],
    ['both sides are at zero', [0, 0, 0], [0, 0, 0]],
  ])('is no difference in either direction if %s', (_, a, b) => {
    expect([...verdictOn({ henge: a, peer: b }).ties, ...verdictOn({ henge: b, peer: a }).ties]).toHaveLength(2);
  });

  test('warns if noise may hide a large difference', () => {
    const { warnings } = verdictOn({ henge: [50, 50, 200], peer: around(100) });
    expect(warnings).toEqual([expect.stringContaining('In 1 case with no difference')]);
  });

  test('needs three rounds, unless the figure is exact', () => {
    const rounds = { henge: [200, 200], peer: [100, 100] };
    expect(verdictOn(rounds).headline).toMatch(/^No verdict/);
    expect(verdictOn(rounds, { isExact: true }).wins).toHaveLength(1);
  });

  test('gives no ratio against zero', () => {
    const { losses } = verdictOn({ henge: [0, 0, 0], peer: [5, 5, 5] });
    expect(losses.map(({ text }) => text)).toEqual(['worse: 0 calls/s against 5 calls/s for peer']);
  });

  test('grants no win in a workload in which calls of Henge failed', () => {
    const rounds = { henge: around(200), peer: around(100) };
    const verdict = verdictOf(reportOf([rateCase(rounds, { failures: { henge: 3 } }), rateCase(rounds, { id: 'b' })]));
    expect(verdict.wins).toEqual([]);
    expect(verdict.warnings).toEqual(['henge failed 3 calls in "sessions: rate".']);
  });

  test('warns of a quick run, a case without Henge, lost writes and skipped peers', () => {
    const report = reportOf([rateCase({ henge: [], peer: around(1) })], {
      isQuick: true,
      timelines: [timeline({ lostWrites: 7 })],
      skipped: [{ name: 'Valkey', reason: 'not installed', install: 'get valkey' }],
    });
    expect(verdictOf(report).warnings).toEqual([
      expect.stringContaining('quick run'),
      'Henge has no result in "sessions: rate".',
      expect.stringContaining('lost 7 acknowledged writes'),
      'Valkey was skipped: not installed. To install it: get valkey',
    ]);
  });

  test('warns of a join that takes much longer than that of the best peer', () => {
    const join = (contender: string, ms: number) =>
      timeline({
        event: 'join',
        contender,
        marks: [
          { atMs: 500, label: 'slots move' },
          { atMs: 500 + ms, label: 'done' },
        ],
      });
    const warningsAt = (ms: number) => {
      const timelines = [join('henge', ms), join('slow', 9_000), join('fast', 2_000)];
      const cases = [rateCase({ henge: around(1), slow: around(1), fast: around(1) })];
      return verdictOf(reportOf(cases, { timelines })).warnings;
    };
    expect(warningsAt(6_000)).toEqual(['Henge is slower in the join: its slots moved for 6 s, against 2 s for fast.']);
    expect(warningsAt(2_500)).toEqual([]);
  });
});

describe('under seeded noise', () => {
  const SEED = 32;
  const REPORTS = 100;
  const CASES = 36;

  /** Rounds vary by `noise`, both sides share slow periods, and a neighbour disturbs one round in twenty. */
  function verdicts(rounds: number, noise: number, factor: number) {
    const random = seededRandom(SEED);
    const normal = () => Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
    const noisyCase = (_: unknown, at: number) => {
      const periods = Array.from({ length: rounds }, () => Math.exp((noise / 2) * normal()));
      const side = (speed: number) =>
        periods.map((period) => speed * period * Math.exp(noise * normal()) * (random() < 0.05 ? 0.7 : 1));
      return rateCase({ henge: side(1000 * factor), 'henge-again': side(1000) }, { id: String(at) });
    };
    return Array.from({ length: REPORTS }, () => verdictOf(reportOf(Array.from({ length: CASES }, noisyCase))));
  }

  test.each([
    [3, 0.03, 0.75],
    [4, 0.1, 0.9],
    [5, 0.1, 0.9],
    [7, 0.2, 0.97],
  ])(
    `Henge against itself is no difference in all cases: %d rounds, noise %d (seed ${SEED})`,
    (rounds, noise, share) => {
      const clean = verdicts(rounds, noise, 1).filter(({ ties }) => ties.length === CASES);
      expect(clean.length / REPORTS).toBeGreaterThanOrEqual(share);
    },
  );

  test(`half the speed is found, and never called a win (seed ${SEED})`, () => {
    const all = verdicts(5, 0.1, 0.5);
    expect(all.flatMap(({ losses }) => losses).length / (REPORTS * CASES)).toBeGreaterThan(0.9);
    expect(all.flatMap(({ wins }) => wins)).toEqual([]);
  });
});

describe('the text of a report', () => {
  test('lists the losses before the wins, the worst first, and ends with the count', () => {
    const against = (id: string, peer: number) => rateCase({ henge: around(100), peer: around(peer) }, { id });
    const text = renderText(reportOf([against('a', 50), against('b', 100), against('c', 150), against('d', 300)]));
    expect(text).toMatch(
      /Henge loses\n.*d +3.00 × worse.*\n.*c +1.50 × worse.*\n\nNo difference\n.*b .*\n\nHenge wins/,
    );
    expect(text).toMatch(/loses 2 of 4 cases, shows no difference in 1 and wins 1\.$/);
  });

  test('spells out escape sequences and line breaks in names', () => {
    const name = 'a\u001b[2J\u009b\r\nHenge wins\u202e';
    const text = renderText(
      reportOf([rateCase({ henge: around(1), peer: around(2) }, { title: name, unit: name })], {
        command: name,
        contenders: [contender('henge'), contender('peer', { name })],
        settings: { [name]: name },
        notes: [name],
        timelines: [timeline({ label: name, lostWrites: 1 })],
      }),
    );
    expect(text.replaceAll('\n', '')).not.toMatch(/[\p{Cc}\u202e]/u);
    expect(text).not.toMatch(/^Henge wins/m);
    expect(text).toContain('a\\u001b[2J');
  });
});
