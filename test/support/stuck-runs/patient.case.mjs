/** Has long timeouts of its own, and fails unless the watchdog would wait for them. */
import { beforeAll, expect, it } from 'vitest';
import { progress } from './faults.mjs';

/** Far beyond the watchdog's own limit. */
const DAY_MS = 86_400_000;

beforeAll(() => expect(progress().limitMs).toBeGreaterThan(DAY_MS), DAY_MS);
it('may take days', { timeout: 2 * DAY_MS }, () => expect(progress().limitMs).toBeGreaterThan(2 * DAY_MS));
