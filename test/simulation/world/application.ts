/**
 * The process of an application that uses the client. Its event loop runs on the world's schedule: the client's code
 * is given the global timers, which are replaced while a world runs, and its promises go on before the next event.
 *
 * The process may stand still, as in a long garbage collection. Its timers and whatever arrives for it then wait. When
 * it goes on, due timers come first, and their immediates after what has arrived, as in Node.
 */
import { eventLoop, takeTimeFrom } from '../../../src/client/base/timers.js';
import type { Event, Schedule } from './schedule.js';

type Callback = (...values: unknown[]) => void;

const NAMES = ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'setImmediate'] as const;
const ITERATION_MS = 0.001;

/** The application whose code runs. */
let running: Application | undefined;

export class Application {
  /** When the process last went on after standing still. */
  wentOnAtMs = Number.NEGATIVE_INFINITY;
  /** Undefined: the process runs. */
  #stillSinceMs: number | undefined;
  #stoodStillMs = 0;
  /** The process goes on, and runs what has waited. */
  #isBehind = false;
  #isDead = false;
  readonly #due: Callback[] = [];
  readonly #arrived: Callback[] = [];

  constructor(readonly schedule: Schedule) {}

  /** Runs code of the application. */
  run<T>(code: () => T): T {
    running = this;
    this.schedule.awaitPromises();
    return code();
  }

  /** Runs a callback of the event loop now, or when the process goes on. */
  enter(callback: Callback, isTimer = false): void {
    if (this.#isDead) return;
    if (this.#stillSinceMs !== undefined || this.#isBehind) (isTimer ? this.#due : this.#arrived).push(callback);
    else this.run(callback);
  }

  /** How long the process has run, without the time that it stood still. */
  get ranMs(): number {
    return this.schedule.nowMs - this.#stoodStillMs;
  }

  /** The process stands still, or has yet to run what has waited. */
  get isPaused(): boolean {
    return this.#stillSinceMs !== undefined || this.#isBehind;
  }

  /** None of its code runs any more. */
  kill(): void {
    this.#isDead = true;
    this.#due.length = 0;
    this.#arrived.length = 0;
  }

  standStill(): void {
    this.#stillSinceMs ??= this.schedule.nowMs;
  }

  goOn(): void {
    if (this.#stillSinceMs === undefined) return;
    this.#stoodStillMs += this.schedule.nowMs - this.#stillSinceMs;
    this.#stillSinceMs = undefined;
    this.wentOnAtMs = this.schedule.nowMs;
    if (this.#isBehind) return;
    this.#isBehind = true;
    this.#catchUp();
  }

  /** Runs one waiting callback per event-loop iteration. Whatever arrives meanwhile waits behind the others. */
  #catchUp(): void {
    const next = this.#stillSinceMs === undefined ? (this.#due.shift() ?? this.#arrived.shift()) : undefined;
    this.#isBehind = next !== undefined;
    if (next === undefined) return;
    this.run(next);
    this.schedule.after(ITERATION_MS, () => this.#catchUp());
  }
}

/**
 * Replaces Node's global timers and clocks by those of the running application. Returns a function that undoes it.
 */
export function replaceTimers(schedule: Schedule): () => void {
  const real = Object.fromEntries(NAMES.map((name) => [name, globalThis[name]]));
  const clocks = [performance, Date].map((clock) => ({ clock, now: clock.now }));
  for (const { clock } of clocks) clock.now = () => schedule.nowMs;
  const { uptime } = process;
  process.uptime = () => schedule.nowMs / 1_000;
  const clear = (timer: Timer | undefined): void => timer?.close();
  Object.assign(globalThis, {
    setTimeout: (run: Callback, ms?: number, ...values: unknown[]) => new Timer(() => run(...values), ms),
    setInterval: (run: Callback, ms?: number, ...values: unknown[]) => new Timer(() => run(...values), ms, 'interval'),
    setImmediate: (run: Callback, ...values: unknown[]) => new Timer(() => run(...values), 0, 'immediate'),
    clearTimeout: clear,
    clearInterval: clear,
  });
  eventLoop.setImmediate = globalThis.setImmediate;
  takeTimeFrom(globalThis);
  return () => {
    takeTimeFrom();
    Object.assign(globalThis, real);
    eventLoop.setImmediate = globalThis.setImmediate;
    for (const { clock, now } of clocks) clock.now = now;
    process.uptime = uptime;
  };
}

/** An event loop rests at the end of each period, so clients also begin and cease to hold their waves. */
const BUSY_PERIOD_MS = 500;
const IDLE_MS = 50;

/** Runs a world whose applications report a busy event loop. */
export async function withBusyLoops<T>(run: () => Promise<T>): Promise<T> {
  const { activeMs } = eventLoop;
  const workMs = BUSY_PERIOD_MS - IDLE_MS;
  eventLoop.activeMs = () => {
    const nowMs = performance.now();
    return Math.floor(nowMs / BUSY_PERIOD_MS) * workMs + Math.min(nowMs % BUSY_PERIOD_MS, workMs);
  };
  try {
    return await run();
  } finally {
    eventLoop.activeMs = activeMs;
  }
}

/** What Node's setTimeout returns, as far as the client uses it. */
class Timer {
  readonly #application: Application;
  readonly #run: Callback;
  #event: Event;

  constructor(
    run: Callback,
    private readonly delayMs = 1,
    private readonly kind: 'timeout' | 'interval' | 'immediate' = 'timeout',
  ) {
    if (running === undefined) throw new Error('only applications have timers here');
    this.#application = running;
    this.#run = () => {
      if (kind === 'interval') this.refresh();
      run();
    };
    this.#event = this.#begin();
  }

  refresh(): this {
    this.close();
    this.#event = this.#begin();
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  close(): void {
    this.#event.isCancelled = true;
  }

  #begin(): Event {
    const event = this.#application.schedule.after(this.delayMs, () => {
      // While the process stood still, an earlier callback may have cancelled this one.
      this.#application.enter(() => event.isCancelled || this.#run(), this.kind !== 'immediate');
    });
    return event;
  }
}
