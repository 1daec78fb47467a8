import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { DEADLINE_MS, persist } from '../../../bench/load/available.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const silence = () => new Promise<string>(() => undefined);

test('a read is sent again after a failure and after silence, and no more after its response', async () => {
  const attempt = vi.fn(async () => 'value');
  attempt.mockRejectedValueOnce(new Error('closed')).mockImplementationOnce(silence);
  const response = persist(attempt, 100);
  await vi.advanceTimersByTimeAsync(2 * DEADLINE_MS);
  expect(await response).toBe('value');
  expect(attempt).toHaveBeenCalledTimes(3);
});

test('a silent write is sent once, and fails at the deadline', async () => {
  const attempt = vi.fn(silence);
  const response = persist(attempt).catch((error: Error) => error.message);
  await vi.advanceTimersByTimeAsync(DEADLINE_MS);
  expect(await response).toBe('the deadline has passed');
  expect(attempt).toHaveBeenCalledTimes(1);
});
