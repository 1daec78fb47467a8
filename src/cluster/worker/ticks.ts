/**
 * When a worker's background work runs: every 100 ms, and twice a second while the node is *idle*. Each tick wakes the
 * process up, and this is most of what an idle node costs.
 *
 * A node is idle after two seconds without activity: no request, no change of slots, links or members, and no work that
 * goes on from tick to tick. The next activity brings the next tick forward, and so does an epoch of a rebalance.
 * Its later steps follow responses and news from the engine (maintenance-worker.ts).
 */
import { untilBeat } from '../beat.js';
import type { WorkerEnv } from './env.js';

export const TICK_MS = 100;
/** As often as heartbeats are due. */
const IDLE_TICK_MS = 500;
const IDLE_AFTER_MS = 2_000;
/** Delay of a hurried tick. News that arrives together shares one tick, and requests run before it. */
const HURRY_MS = 5;

export class Ticks {
  #hasBegun = false;
  #ranAtMs = 0;
  #activeAtMs = 0;
  /** When the next tick runs. */
  #dueAtMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly env: Pick<WorkerEnv, 'monoMs' | 'later'>,
    private readonly run: () => void,
  ) {}

  begin(): void {
    this.#hasBegun = true;
    this.noticeActivity();
  }

  /** Something happened that background work may have to follow. */
  noticeActivity(): void {
    this.#activeAtMs = this.env.monoMs();
    this.#plan();
  }

  /** Brings the next tick forward, because a rebalance waits for it. */
  hurry(): void {
    this.noticeActivity();
    this.#runAt(this.env.monoMs() + HURRY_MS);
  }

  #plan(): void {
    const nowMs = this.env.monoMs();
    const isIdle = nowMs - this.#activeAtMs >= IDLE_AFTER_MS;
    this.#runAt(isIdle ? nowMs + untilBeat(IDLE_TICK_MS, nowMs) : this.#ranAtMs + TICK_MS);
  }

  /** Does nothing if the next tick is due earlier. */
  #runAt(dueAtMs: number): void {
    if (!this.#hasBegun || dueAtMs >= this.#dueAtMs) return;
    this.#dueAtMs = dueAtMs;
    this.env.later(Math.max(0, Math.ceil(dueAtMs - this.env.monoMs())), () => this.#tick(dueAtMs));
  }

  #tick(dueAtMs: number): void {
    // An earlier tick has replaced this one.
    if (dueAtMs !== this.#dueAtMs) return;
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    this.#ranAtMs = this.env.monoMs();
    this.run();
    this.#plan();
  }
}
