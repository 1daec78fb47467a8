/** Blocks its worker in a test, after it has started a process. */
import { it } from 'vitest';
import { leaveOrphan, loop, useUpLimit } from './faults.mjs';

it('loops', () => {
  leaveOrphan();
  useUpLimit();
  loop();
});
