/** Replaces a global while it is imported, and runs no test. */
import { it } from 'vitest';

Math.random = () => 0;
it.skip('is left out', () => {});
