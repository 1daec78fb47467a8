import { setFlagsFromString } from 'node:v8';
import { expect, test } from 'vitest';
import { Deadlines } from '../../../src/client/base/deadlines.js';
import { keepShape } from '../../../src/client/base/shapes.js';

setFlagsFromString('--allow-natives-syntax');
const haveSameShape = new Function('a', 'b', 'return %HaveSameMap(a, b)');

test('a blank object follows its class to a new shape when the client has no calls left', () => {
  class Timed {
    id = 0;
    atMs = 0;
  }
  const [blank, real] = [new Timed(), new Timed()];
  keepShape(blank);
  real.atMs = 0.5;
  expect(haveSameShape(blank, real)).toBe(false);

  new Deadlines(Date.now, () => false).stop();

  expect(haveSameShape(blank, real)).toBe(true);
});
