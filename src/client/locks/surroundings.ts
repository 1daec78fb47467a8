/** What locks take from their process: clocks and an identity. The fake client and the simulator have their own. */

import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { clearTimeout, performance, setTimeout } from '../base/timers.js';

/** A monotonic clock with its timers, which keep the process alive. */
export interface Clock {
  now(): number;
  /** Returns a function that cancels the timer. */
  after(ms: number, run: () => void): () => void;
}

export interface Surroundings {
  /** For waits and retries. */
  readonly clock: Clock;
  /** For the time to live of held locks. Unlike the clock of deadlines, it goes on while the process stands still. */
  readonly leaseClock: Clock;
  /** Unique among all clients. Has no space, dot or brace. */
  readonly clientId: string;
  readonly host: string;
  readonly pid: number;
}

const REAL_CLOCK: Clock = {
  now: performance.now,
  after(ms, run) {
    const timer = setTimeout(run, ms);
    return () => clearTimeout(timer);
  },
};

export function realSurroundings(): Surroundings {
  const clientId = randomBytes(9).toString('base64url');
  return { clock: REAL_CLOCK, leaseClock: REAL_CLOCK, clientId, host: hostOrNothing(), pid: process.pid };
}

function hostOrNothing(): string {
  try {
    return hostname();
  } catch {
    // Deno needs a permission for it, and the name is only shown to people.
    return '';
  }
}
