/**
 * Fake time for tests of code with timers and real sockets. It advances in small steps, as fast as real time, and stops
 * while this process is not running. Sockets are read between any two steps. So on a busy machine no deadline ends too
 * early, and no node that has responded looks silent.
 */
import { afterEach, beforeEach, vi } from 'vitest';
import { takeTimeFrom } from '../../src/client/base/timers.js';

const STEP_MS = 5;

/** Call it before all other hooks, so that they use the fake time too. */
export function useSteadyTime(): void {
  beforeEach(() => {
    const toFake = ['setTimeout', 'clearTimeout', 'performance', 'Date'] as const;
    vi.useFakeTimers({ toFake: [...toFake], shouldAdvanceTime: true, advanceTimeDelta: STEP_MS });
    takeTimeFrom(globalThis);
  });
  afterEach(() => {
    vi.useRealTimers();
    takeTimeFrom();
  });
}

/** Resolves after `ms` of the fake time. */
export const pass = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Resolves as soon as the condition holds. If it never does, the test ends by its own timeout. */
export async function until(isSo: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isSo())) await pass(1);
}
