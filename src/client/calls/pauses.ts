/**
 * Requests that wait to be sent again. Those that one node has refused for one cause share a pause:
 *
 *   refused ──▶ pause ──timer──▶ one request asks ──refused──▶ back of the pause
 *                                      └ served, or refused for another cause ──▶ all go
 *
 * So a node that refuses thousands of requests gets one at a time. All go as well when a new epoch begins. A node may
 * refuse only some of its slots, so each request also asks for itself once, shortly before its deadline.
 *
 * A pause has at most one write of a key. The others wait in the key's queue (order/holds.ts).
 */

import type { Deadlines } from '../base/deadlines.js';
import { HengeError } from '../base/errors.js';
import { clearTimeout, setTimeout } from '../base/timers.js';
import { type Call, Mark } from './call.js';
import { LAST_TRY_MS, RETRY_MS_LEFT_MIN } from './retry.js';

/** Most requests that wait, as many as one node may have in flight. Further ones fail with QUEUE_FULL. */
const PAUSED_MAX = 65_536;

/** What a request needs that waits for another to ask: up to three round trips for each of them. */
export const ASKED_ROUND_TRIPS = 6;

export interface Refusal {
  /** Equal for requests that can ask for each other: it names the node and the kind of refusal. */
  readonly cause: string;
  readonly status: number;
  /** The time until the next request asks. Infinity: all wait for an epoch. */
  readonly delayMs: number;
  /** Nobody asks, and all go: the refusal has probably ended by then, or they have no time to wait for a response. */
  readonly isBrief: boolean;
  /** Fetches a newer topology that the refusal has named. The delay begins afterwards. */
  readonly learn?: (() => Promise<void>) | undefined;
}

export interface PauseEvents {
  send(call: Call): void;
  /** The error of a call whose time is up. */
  errorFor(call: Call, status: number): HengeError;
}

interface Wait {
  readonly delayMs: number;
  readonly lastTryAt: number;
}

interface Pause {
  readonly id: string;
  readonly status: number;
  readonly isBrief: boolean;
  /** In the order in which they will ask. */
  readonly calls: Map<Call, Wait>;
  timer: NodeJS.Timeout | undefined;
  /** No call has its last try or its deadline before this time. */
  dueAt: number;
}

export class Pauses {
  count = 0;
  readonly #byId = new Map<string, Pause>();
  /** The requests that ask for others. */
  readonly #askers = new WeakMap<Call, Pause>();

  constructor(
    private readonly deadlines: Pick<Deadlines, 'now' | 'msLeft' | 'isOverdue' | 'start'>,
    private readonly events: PauseEvents,
  ) {}

  add(call: Call, { cause, status, delayMs, isBrief, learn }: Refusal): void {
    if (this.count >= PAUSED_MAX) {
      call.fail(new HengeError('QUEUE_FULL', `over ${PAUSED_MAX} requests are waiting to be sent again`));
      return;
    }
    const id = [cause, status, isBrief, delayMs > 0, call.isWrite, call.level, call.is(Mark.AWAITS_COPIES)].join();
    const known = this.#byId.get(id);
    const pause = known ?? { id, status, isBrief, calls: new Map(), timer: undefined, dueAt: Infinity };
    this.#byId.set(id, pause);
    const lastTryAt = this.#lastTryAtOf(call);
    pause.calls.set(call, { delayMs, lastTryAt });
    pause.dueAt = Math.min(pause.dueAt, lastTryAt, call.deadlineAt);
    this.count++;
    this.deadlines.start();
    const asked = this.#askers.get(call);
    this.#askers.delete(call);
    if (known === undefined) void (learn?.() ?? Promise.resolve()).then(() => this.#wait(pause));
    // The connection must first finish with its responses.
    if (asked !== undefined && asked !== pause) void Promise.resolve().then(() => this.#end(asked));
  }

  /** A new epoch has begun. */
  endAll(): void {
    for (const pause of [...this.#byId.values()]) this.#end(pause);
  }

  sweep(): void {
    const nowMs = this.deadlines.now();
    const due: [Pause, Call][] = [];
    for (const pause of this.#byId.values()) {
      if (nowMs < pause.dueAt) continue;
      pause.dueAt = Infinity;
      for (const [call, { lastTryAt }] of pause.calls) {
        if (!call.isSettled && this.deadlines.isOverdue(call.deadlineAt))
          call.fail(this.events.errorFor(call, pause.status));
        if (call.isSettled || lastTryAt <= nowMs) due.push([pause, call]);
        else pause.dueAt = Math.min(pause.dueAt, lastTryAt, call.deadlineAt);
      }
    }
    for (const [pause, call] of due) this.#send(pause, call);
  }

  failAll(error: HengeError): void {
    for (const pause of this.#byId.values()) for (const call of pause.calls.keys()) call.fail(error);
    this.endAll();
  }

  #lastTryAtOf({ deadlineAt, attempts }: Call): number {
    const msLeft = deadlineAt - this.deadlines.now();
    const hasTried = attempts > 1 && msLeft <= LAST_TRY_MS;
    return hasTried || msLeft <= 2 * RETRY_MS_LEFT_MIN ? Infinity : deadlineAt - Math.min(LAST_TRY_MS, msLeft / 2);
  }

  /** A write that is in flight at its deadline is reported as one that may have run, so it needs a margin. */
  #hasTimeToRetry(call: Call): boolean {
    return this.deadlines.msLeft(call.deadlineAt) > (call.isWrite ? RETRY_MS_LEFT_MIN : 0);
  }

  #wait(pause: Pause): void {
    const [next] = pause.calls.values();
    if (next === undefined || next.delayMs === 0) this.#end(pause);
    else if (next.delayMs < Infinity)
      pause.timer = setTimeout(() => (pause.isBrief ? this.#end(pause) : this.#ask(pause)), next.delayMs);
  }

  /** The next one asks without waiting for this response, which a silent replica may hold up until its deadline. */
  #ask(pause: Pause): void {
    for (const call of pause.calls.keys()) {
      if (pause.calls.size > 1 && !call.isSettled) this.#follow(pause, call);
      if (this.#send(pause, call)) break;
    }
    if (this.#byId.get(pause.id) === pause) this.#wait(pause);
  }

  /** Ends the pause when a node has run the call. */
  #follow(pause: Pause, call: Call): void {
    this.#askers.set(call, pause);
    call.chain((result) => {
      result.then(
        () => this.#end(pause),
        (error: HengeError) => error.retryable || this.#end(pause),
      );
      return result;
    });
  }

  #end(pause: Pause): void {
    this.#close(pause);
    for (const call of pause.calls.keys()) this.#send(pause, call);
  }

  /** Later refusals begin another pause. */
  #close(pause: Pause): void {
    clearTimeout(pause.timer);
    if (this.#byId.get(pause.id) === pause) this.#byId.delete(pause.id);
  }

  /** Takes the call out of its pause. False: it has ended instead. */
  #send(pause: Pause, call: Call): boolean {
    const wait = pause.calls.get(call);
    if (wait === undefined) return false;
    pause.calls.delete(call);
    this.count--;
    if (pause.calls.size === 0) this.#close(pause);
    if (!call.isSettled && wait.delayMs > 0 && !this.#hasTimeToRetry(call))
      call.fail(this.events.errorFor(call, pause.status));
    if (call.isSettled) return false;
    this.events.send(call);
    return true;
  }
}
