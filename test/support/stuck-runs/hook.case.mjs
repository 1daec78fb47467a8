/** Waits in a hook that has no timeout. */
import { beforeAll, it } from 'vitest';
import { useUpLimit } from './faults.mjs';

beforeAll(() => new Promise(useUpLimit), 0);
it('is never reached', () => {});
