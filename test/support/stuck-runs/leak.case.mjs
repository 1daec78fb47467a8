/** Leaves globals of each kind replaced. */
import dns from 'node:dns';
import fs from 'node:fs';
import { Socket } from 'node:net';
import { it } from 'vitest';

it('replaces', () => {
  const fake = () => 0;
  process.env.LEFT_BEHIND = 'yes';
  Object.assign(globalThis, { leftBehind: 1, setInterval: fake });
  for (const [owner, key] of [
    [process, 'emitWarning'],
    [performance, 'now'],
    [Date, 'now'],
    [Math, 'random'],
    [console, 'table'],
    [dns, 'lookup'],
    [fs.promises, 'readFile'],
    [Socket.prototype, 'connect'],
    [Array.prototype, 'copyWithin'],
  ]) {
    owner[key] = fake;
  }
});
