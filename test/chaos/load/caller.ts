/**
 * Makes calls through several clients of the cluster and records how they end. With several clients some learn of a
 * change later than others, and such clients might read old values.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { nowMs } from '../../../rig/chaos/clock.js';
import type { Attempt, Finding } from '../../../rig/chaos/history.js';
import type { Random } from '../../../rig/random.js';
import { Stalls } from '../../../src/cli/verify/waits.js';
import { type ConnectOptions, Henge, HengeError } from '../../../src/index.js';
import type { Failure } from '../judge/costs.js';
import { Period, QUICK_MS } from '../judge/progress.js';

const CLIENTS = 3;
/** Tolerance for timers on a busy machine: a call that ends this long after its deadline missed it. */
const OVERDUE_MS = 500;
/** Bounds the memory for recorded failures when a cluster refuses every call. */
const FAILURES_MAX = 50_000;

export interface CallResult<T> extends Attempt {
  readonly value: T | undefined;
  /** The client that made the call. */
  readonly client: Henge;
}

export type Calls = Pick<Caller, 'write' | 'read'>;

interface Call extends Pick<Failure, 'isWrite' | 'level' | 'kind'> {
  readonly deadlines?: number;
  /** Needed for keys that are read at `quorum`, since such a read waits for its client's earlier writes. */
  readonly key?: string | undefined;
  /** False for a write that leaves no late delete if it fails, such as an increment. */
  readonly isOverwrite?: boolean | undefined;
}

/** Makes one thing for each client, such as an adapter. */
export function perClient<T>(make: (client: Henge) => T): (client: Henge) => T {
  const made = new Map<Henge, T>();
  return (client) => {
    if (!made.has(client)) made.set(client, make(client));
    return made.get(client) as T;
  };
}

export class Caller implements Disposable {
  readonly failures: Failure[] = [];
  readonly overdue: string[] = [];
  calls = 0;
  /** Calls that failed while this process did not run. They are not among the `failures`. */
  stalledFailures = 0;
  longestReadMs = 0;
  longestWriteMs = 0;
  readonly #stalls = new Stalls();
  /** The last write of each key, by client, while it is unfinished or has left a late delete. */
  readonly #writesOf = perClient(() => new Map<string | undefined, { endedMs: number }>());
  #period: Period | undefined;

  private constructor(
    readonly clients: readonly Henge[],
    private readonly random: Random,
    readonly deadlineMs: number,
  ) {}

  static async connect(given: ConnectOptions & { readonly deadlineMs: number }, random: Random): Promise<Caller> {
    const options = { ...given, connectDeadlineMs: 20_000 };
    const clients = await Promise.all(Array.from({ length: CLIENTS }, () => Henge.connect(options)));
    return new Caller(clients, random, given.deadlineMs);
  }

  write<T>(
    level: string,
    run: (client: Henge) => Promise<T>,
    key?: string,
    isOverwrite?: boolean,
  ): Promise<CallResult<T>> {
    return this.#call({ isWrite: true, level, key, isOverwrite }, run);
  }

  read<T>(level: string, run: (client: Henge) => Promise<T>, key?: string): Promise<CallResult<T>> {
    return this.#call({ isWrite: false, level, key }, run);
  }

  /** The calls of one feature. Each may take so many deadlines. */
  of(kind: string, deadlines = 1): Calls {
    return {
      write: (level, run, key, isOverwrite) =>
        this.#call({ isWrite: true, level, key, isOverwrite, kind, deadlines }, run),
      read: (level, run, key) => this.#call({ isWrite: false, level, key, kind, deadlines }, run),
    };
  }

  /** Watches the calls of the next `forMs`, and says which kinds were not quick. */
  async lackOfSpeed(forMs: number): Promise<Finding | undefined> {
    const [period, stalledMs] = [new Period(), this.#stalls.totalMs];
    this.#period = period;
    await sleep(forMs);
    this.#period = undefined;
    // The last calls get as much time as the others.
    await sleep(QUICK_MS);
    return period.judge((this.#stalls.totalMs - stalledMs) / forMs);
  }

  async close(): Promise<void> {
    await Promise.all(this.clients.map((client) => client.close()));
    this[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    this.#stalls[Symbol.dispose]();
  }

  async #call<T>(call: Call, run: (client: Henge) => Promise<T>): Promise<CallResult<T>> {
    const { isWrite, level, kind, key } = call;
    const client = this.random.pick(this.clients);
    const stalledMs = this.#stalls.totalMs;
    const beganMs = nowMs();
    this.calls++;
    const succeed = this.#period?.begin(`${kind ?? (isWrite ? 'writes' : 'reads')} at ${level}`);
    const writes = this.#writesOf(client);
    const [earlier, own] = [writes.get(key), { endedMs: Number.POSITIVE_INFINITY }];
    if (isWrite && key !== undefined) writes.set(key, own);
    let leavesDelete = false;
    try {
      const value = await run(client);
      const endedMs = nowMs();
      const tookMs = endedMs - beganMs - (this.#stalls.totalMs - stalledMs);
      this.#time(call, tookMs);
      succeed?.(tookMs);
      return { beganMs, endedMs, outcome: 'ok', value, client };
    } catch (error) {
      const endedMs = nowMs();
      const ownMs = this.#stalls.totalMs - stalledMs;
      this.#time(call, endedMs - beganMs - ownMs);
      const { code, maybeApplied } =
        error instanceof HengeError ? error : { code: `no HengeError: ${error}`, maybeApplied: true };
      // This process itself was paused for most of the deadline and of the call, so the cluster is not to blame.
      const isOwnFault = ownMs > Math.max(this.deadlineMs, endedMs - beganMs) / 2;
      if (isOwnFault) this.stalledFailures++;
      if (!isOwnFault && this.failures.length < FAILURES_MAX) {
        const heldUntilMs = earlier && Math.min(earlier.endedMs, endedMs);
        this.failures.push({ beganMs, endedMs, isWrite, level, kind, code, maybeApplied, heldUntilMs });
      }
      leavesDelete = call.isOverwrite !== false && error instanceof HengeError && error.retryable;
      return { beganMs, endedMs, outcome: isWrite && maybeApplied ? 'unsure' : 'refused', value: undefined, client };
    } finally {
      if (!leavesDelete) {
        own.endedMs = nowMs();
        if (writes.get(key) === own) writes.delete(key);
      }
    }
  }

  #time({ isWrite, kind, deadlines = 1 }: Call, tookMs: number): void {
    if (isWrite) this.longestWriteMs = Math.max(this.longestWriteMs, tookMs);
    else this.longestReadMs = Math.max(this.longestReadMs, tookMs);
    if (tookMs > deadlines * this.deadlineMs + OVERDUE_MS && this.overdue.length < FAILURES_MAX) {
      const what = `a ${isWrite ? 'write' : 'read'}${kind ? ` of ${kind}` : ''}`;
      this.overdue.push(`${what} took ${tookMs.toFixed(0)} ms of ${this.deadlineMs}`);
    }
  }
}
