/** Has long timeouts of its own, and fails unless the watchdog would wait for them. */
import { beforeAll, expect, it } from 'vitest';
import { progress } from './faults.mjs';

const HOUR_MS = 3_600_000;

beforeAll(() => expect(progress().limitMs).toBeGreaterThan(HOUR_MS), HOUR_MS);
it('may take hours', { timeout: 2 * HOUR_MS }, () => expect(progress().limitMs).toBeGreaterThan(2 * HOUR_MS));
