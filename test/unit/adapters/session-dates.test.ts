import { expect, it } from 'vitest';
import { formatDate } from '../../../src/adapters/session/dates.js';

it('writes every time as a Date does in JSON', () => {
  const edges = ['0999-12-31T23:59:59.999Z', '2028-02-29T00:00:00.009Z', '9999-12-31T23:59:59.999Z'].map(Date.parse);
  const spread = Array.from({ length: 5_000 }, (_, at) => at * 7_654_321_987.5);
  const times = [...edges, ...edges.map((time) => time + 1), ...spread, -1, 9e15, Number.NaN];
  expect(times.map(formatDate)).toEqual(times.map((time) => new Date(time).toJSON()));
});
