import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Outbox } from '../../../src/daemon/http/outbox.js';

test('small messages of one turn are posted together, and a large one at once', async () => {
  const posts: (readonly string[])[] = [];
  const outbox = new Outbox<string>({ postMessage: (messages) => void posts.push(messages) });
  outbox.add('a', 10);
  outbox.add('large', 2 ** 20);
  outbox.add('b', 10);
  outbox.add('c', 10);
  expect(posts).toEqual([['a', 'large']]);
  await nextTurn();
  outbox.add('d', 10);
  await nextTurn();
  expect(posts).toEqual([['a', 'large'], ['b', 'c'], ['d']]);
});
