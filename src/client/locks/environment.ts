/** What locks take from their process: clocks and an identity. The fake client and the simulator have their own. */

import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { clearTimeout, performance, setTimeout } from '../base/timers.js';

/** A monotonic clock with its timers. */
export interface Clock {
  /** A test moves this clock, and expects the effects at once. */
  readonly isManual?: boolean;
  now(): number;
  /** Returns a function that cancels the timer. `keepsProcess`, the default: the timer keeps the process alive. */
  after(ms: number, run: () => void, keepsProcess?: boolean): () => void;
}

export interface LockEnvironment {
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
  after(ms, run, keepsProcess = true) {
    const timer = setTimeout(run, ms);
    if (!keepsProcess) timer.unref();
    return () => clearTimeout(timer);
  },
};

export function realEnvironment(): LockEnvironment {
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
