import { expect, test } from 'vitest';
import { reportOf } from '../../../bench/suite-report.js';
import {
  describeMachine,
  formatNumber,
  type Measurement,
  renderText,
  verdictOf,
} from '../../../src/bench/report/index.js';
import { parseReport } from '../../../src/bench/report/read.js';
import { around } from '../../support/bench-report.js';

const RUN = { suite: 'node', at: '', command: 'command', isQuick: false, machine: describeMachine(), versions: {} };

const versus = (id: string, name: string, ours: number, theirs: number): Measurement => ({
  id,
  unit: 'ops/s',
  values: [...around(ours), ...around(ours)],
  against: { name, values: [...around(theirs), ...around(theirs)] },
});

test('the text of a suite says which goals are held, with numbers under each other', () => {
  const slow = { id: 'ring.build100', unit: 'ms', values: [300] };
  const text = renderText(reportOf(RUN, [versus('node.depth1', 'redis-server', 120_000, 10_000), slow]));
  const [, , first = '', second = ''] = text.slice(text.indexOf('Ratios and goals')).split('\n');

  expect(first).toMatch(/node\.depth1 +redis-server +at least [\d.]+ x +120,000 ops\/s +12 × +held$/);
  expect(second).toMatch(/ring\.build100 +at most 250 +300 ms +MISSED$/);
  expect(first.indexOf('ops/s') + 'ops/s'.length).toBe(second.indexOf(' ms') + ' ms'.length);
});

test('the verdict judges a suite against peers, and not against baselines', () => {
  const { wins, losses } = verdictOf(
    reportOf(RUN, [
      versus('node.depth1', 'redis-server', 200, 100),
      versus('http.get', 'node:http', 50, 100),
      versus('tls.depth1', 'without TLS', 50, 100),
    ]),
  );

  expect([wins, losses].map((findings) => findings.map(({ case: { id } }) => id))).toEqual([
    ['node.depth1'],
    ['http.get'],
  ]);
});

test('a time that never came misses its goal, and the report can still be read', () => {
  const never = { id: 'replication.away.restored', unit: 'ms', values: [Number.POSITIVE_INFINITY] };
  const written = JSON.parse(JSON.stringify(reportOf(RUN, [never])));

  expect(written.figures).toMatchObject([{ value: null, values: [null], rounds: 1, isHeld: false }]);
  expect(renderText(parseReport(written, 'file'))).toMatch(/MISSED.*has no finite value for Henge: Infinity/s);
});

test('a goal may group its digits', () => {
  const isHeld = (value: number) =>
    reportOf(RUN, [{ id: 'scale.join.speed', unit: 'copies/s', values: [value] }]).figures[0]?.isHeld;

  expect([149_999, 150_000].map(isHeld)).toEqual([false, true]);
});

test('numbers are shown with about four digits', () => {
  expect([1_234_567.8, 1_000, 123.456, 12.345, 0.12345].map(formatNumber)).toEqual([
    '1,234,568',
    '1,000',
    '123.5',
    '12.35',
    '0.1235',
  ]);
});
