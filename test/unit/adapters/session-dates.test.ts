import { Cookie } from 'express-session';
import { expect, it } from 'vitest';
import { formatDate } from '../../../src/adapters/session/dates.js';
import { HengeSessionStore } from '../../../src/adapters/session/index.js';
import { fakeHenge } from '../../../src/client/testing/index.js';

it('writes every time as a Date does in JSON', () => {
  const edges = ['0999-12-31T23:59:59.999Z', '2028-02-29T00:00:00.009Z', '9999-12-31T23:59:59.999Z'].map(Date.parse);
  const spread = Array.from({ length: 5_000 }, (_, at) => at * 7_654_321_987.5);
  const times = [...edges, ...edges.map((time) => time + 1), ...spread, -1, 9e15, Number.NaN];
  expect(times.map(formatDate)).toEqual(times.map((time) => new Date(time).toJSON()));
});

it.for([
  { user: 'ada', cookie: Object.assign(new Cookie(), { maxAge: 60_000, sameSite: 'lax' }), seen: new Date(0) },
  { cookie: new Cookie() },
  { cookie: { toJSON: (key: string) => ({ key, expires: new Date(2 ** 42) }) } },
  { cookie: { expires: new Date(Number.NaN) } },
  { cookie: { expires: new Date(2 ** 42) }, secret: 1, toJSON: () => ({ user: 'ada' }) },
])('a session is stored as JSON.stringify writes it: %#', async (session) => {
  await using cache = fakeHenge();
  await new HengeSessionStore(cache, { protect: false }).set('id', session);
  expect(await cache.get('session:id')).toBe(JSON.stringify(session));
});
