/** Passes, and then blocks its worker when that is told to stop. */
import { it } from 'vitest';
import { loop, useUpLimit } from './faults.mjs';

it('passes', () => {
  process.prependListener('message', ({ type }) => {
    if (type !== 'stop') return;
    useUpLimit();
    loop();
  });
});
