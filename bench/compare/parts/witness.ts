/**
 * An ordinary client that witnesses a membership change: an open loop in a process of its own, without any priority.
 *
 * Reads pick keys at random. Writes take the keys in turn, so that no later write hides the loss of an earlier one from
 * the ledger. A call belongs to the moment at which it was due, and a failed one counts with the time that it took.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { Ledger, type State } from '../../../src/bench/ledger/index.js';
import { type Driver, inLanes, Latencies, type Outcome, runOperation } from '../../../src/bench/load/index.js';
import type { Timeline } from '../../../src/bench/report/index.js';
import { seededRandom } from '../../../src/bench/workload/index.js';
import { answerOf, whenMain } from '../../load/child.js';
import { compiledScript } from '../../paths.js';
import type { Context } from '../../suite.js';
import { type Access, loadCommand, openDriver } from '../contenders/index.js';

export const VALUE_BYTES = 500;
export const WRITE_EVERY = 5;
const SAMPLE_MS = 250;
const FILL_IN_FLIGHT = 128;
/** How long the last calls, and each read of the final check, may wait for the cluster to recover. */
const RECOVERY_MS_MAX = 30_000;
const RETRY_MS = 100;

export interface Order {
  readonly access: Access;
  readonly keys: number;
  readonly rate: number;
  readonly warmUpMs: number;
}

/** Milliseconds from the end of the warm-up. */
export type Span = readonly [fromMs: number, toMs: number];
export interface Spans {
  readonly quiet: Span;
  readonly change: Span;
}

export type Witnessed = Omit<Timeline, 'id' | 'event' | 'contender' | 'marks'>;

export class Witness {
  private constructor(
    private readonly child: ChildProcess,
    private readonly beganAt: number,
  ) {}

  /** Resolves after the keys are filled and the load has warmed up. The process ends with the context at the latest. */
  static async start(context: Context, order: Order): Promise<Witness> {
    const [execPath, ...execArgv] = loadCommand([process.execPath]);
    const child = fork(compiledScript('compare/parts/witness'), [JSON.stringify(order)], { execPath, execArgv });
    context.defer(() => void child.kill('SIGKILL'));
    return new Witness(child, await answerOf<number>(child));
  }

  get elapsedMs(): number {
    return Date.now() - this.beganAt;
  }

  /** Ends the load and reads all keys. */
  stop(spans: Spans): Promise<Witnessed> {
    this.child.send(spans);
    return answerOf(this.child);
  }
}

interface Call {
  readonly dueAtMs: number;
  readonly isWrite: boolean;
  /** Undefined until the call ends. */
  tookMs: number | undefined;
  isDone: boolean;
}

/** The calls of the load, and what became of them. */
export class Calls {
  readonly #ledger = new Ledger();
  readonly #random = seededRandom(1);
  #calls: Call[] = [];
  #writes = 0;
  #beganAtMs = performance.now();

  constructor(
    private readonly driver: Pick<Driver, 'get' | 'set'>,
    private readonly keys: number,
  ) {}

  fill(): Promise<void> {
    return inLanes(new Array(this.keys).keys(), FILL_IN_FLIGHT, (key) => this.#write(key));
  }

  /** Forgets the calls so far, except in the ledger. */
  begin(): void {
    this.#calls = [];
    this.#beganAtMs = performance.now();
  }

  readonly make = async (dueAtMs: number): Promise<Outcome> => {
    const { keys } = this;
    const call: Call = { dueAtMs, isWrite: this.#calls.length % WRITE_EVERY === 0, tookMs: undefined, isDone: false };
    this.#calls.push(call);
    try {
      if (call.isWrite) await this.#write(this.#writes++ % keys);
      else await this.driver.get(nameOf(Math.floor(this.#random() * keys)));
      call.isDone = true;
      return call.isWrite ? 'written' : 'hit';
    } finally {
      call.tookMs = performance.now() - dueAtMs;
    }
  };

  async judge({ quiet, change }: Spans): Promise<Omit<Witnessed, 'samples'>> {
    const failed = this.#calls.filter(({ isDone }) => !isDone);
    const failedWrites = failed.filter(({ isWrite }) => isWrite).length;
    const p99s = { quietP99Ms: this.#p99Ms(quiet), changeP99Ms: this.#p99Ms(change) };
    const { lostWrites } = await this.#ledger.audit((key) => this.#readPatiently(key));
    return { failedReads: failed.length - failedWrites, failedWrites, lostWrites, ...p99s };
  }

  #p99Ms([fromMs, toMs]: Span): number {
    const latencies = new Latencies();
    for (const { dueAtMs, tookMs } of this.#calls) {
      const atMs = dueAtMs - this.#beganAtMs;
      if (atMs >= fromMs && atMs < toMs) latencies.record((tookMs ?? performance.now() - dueAtMs) * 1_000);
    }
    return latencies.percentile(99) / 1_000;
  }

  #write(key: number): Promise<unknown> {
    return this.#ledger.write(key, 'set', (number) => this.driver.set(nameOf(key), `${number}`.padEnd(VALUE_BYTES), 0));
  }

  async #readPatiently(key: number): Promise<State> {
    for (const untilMs = performance.now() + RECOVERY_MS_MAX; ; await sleep(RETRY_MS)) {
      try {
        const found = await this.driver.get(nameOf(key));
        return found === undefined || found === null ? undefined : Number(found);
      } catch (error) {
        if (performance.now() > untilMs) throw error;
      }
    }
  }
}

const nameOf = (key: number): string => `witness:${key}`;

async function serve({ access, keys, rate, warmUpMs }: Order): Promise<void> {
  const calls = new Calls(await openDriver(access, 'text'), keys);
  await calls.fill();
  const load = { rate, inFlight: Number.POSITIVE_INFINITY, intervalMs: SAMPLE_MS, drainMs: RECOVERY_MS_MAX };
  await runOperation(calls.make, { ...load, durationMs: warmUpMs });
  const stop = new AbortController();
  const asked = new Promise<Spans>((resolve) => process.once('message', resolve)).finally(() => stop.abort());
  calls.begin();
  process.send?.(Date.now());
  const { samples } = await runOperation(calls.make, {
    ...load,
    durationMs: Number.POSITIVE_INFINITY,
    signal: stop.signal,
  });
  process.send?.({ samples, ...(await calls.judge(await asked)) } satisfies Witnessed);
}

await whenMain(import.meta.url, serve);
