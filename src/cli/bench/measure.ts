/** The course of a run: check for room, fill, warm up, measure, raise the load in steps, and clean up. */
import { setTimeout as sleep } from 'node:timers/promises';
import { fill, hengeDriver, type LoadProgress, type LoadResult, runLoad, type Sample } from '../../bench/load/index.js';
import type { Henge, HengeError } from '../../client/index.js';
import { Failure, printNote } from '../command.js';
import { type ClusterReport, readCluster } from '../report.js';
import { count, duration, isTerminal, latency, ProgressLine, percent } from '../terminal.js';
import { IN_FLIGHT_OPEN, type Job, keyCount, type Options } from './job.js';
import { evictionWarning } from './memory-check.js';
import { countUnstored, type Unstored } from './unstored.js';

export interface Measured {
  readonly result: LoadResult;
  readonly unstored: Unstored;
  /** Equal parts of the measured time. An interrupted run has fewer. */
  readonly rounds: readonly Sample[];
  /** Open loops at rising rates. They run only for a report. */
  readonly steps: readonly Step[];
  /** The cluster before the run, after the fill, and after the measurement. */
  readonly before: ClusterReport;
  readonly filled: ClusterReport;
  readonly after: ClusterReport;
  readonly isInterrupted: boolean;
}

export interface Step {
  readonly rate: number;
  readonly result: LoadResult;
}

export const ROUNDS = 5;
/** Shares of the rate that a closed loop reached. An open loop's steps do not exceed the rate that was asked for. */
const STEPS_CLOSED = [0.1, 0.25, 0.5, 0.75, 0.9];
const STEPS_OPEN = [0.2, 0.4, 0.6, 0.8, 1];
const STEP_MS_MAX = 5_000;
/** Time for a person to read a warning and press Ctrl-C. */
const WARNING_MS = 5_000;
const REDRAW_MS = 100;

export class Measurement {
  #isClean = true;
  readonly #progress = new Progress();

  constructor(
    private readonly cluster: Henge,
    private readonly job: Job,
    private readonly options: Options,
    private readonly signal: AbortSignal,
  ) {}

  async run(): Promise<Measured & { readonly isClean: boolean }> {
    try {
      const before = await readCluster(this.cluster);
      await this.#warn(before);
      const measured = await this.#measure(before).finally(() => this.#cleanUp());
      return { ...measured, isClean: this.#isClean };
    } catch (error) {
      const { code, message } = error as HengeError;
      if (code !== 'REFUSED') throw error;
      throw new Failure(
        `${message}. The run's keys begin with ${this.job.prefix}, and --prefix puts text before that.`,
      );
    } finally {
      this.#progress.close();
    }
  }

  async #warn(before: ClusterReport): Promise<void> {
    const { get = 0, getMany = 0 } = this.job.workload.mix;
    const warning = this.options.fill || get + getMany < 1 ? evictionWarning(this.job, before) : undefined;
    if (warning === undefined) return;
    printNote(`Warning: ${warning}`);
    if (!isTerminal(process.stderr)) return;
    this.#progress.show(`starting in ${duration(WARNING_MS)}; Ctrl-C stops`);
    // An interruption only ends the wait: every later step checks the signal.
    await sleep(WARNING_MS, undefined, { signal: this.signal }).catch(() => undefined);
  }

  async #measure(before: ClusterReport): Promise<Measured> {
    const { cluster, job, options, signal } = this;
    const onProgress = (written: number) => this.#progress.fill(written, job.keys);
    if (options.fill) await fill(hengeDriver(cluster), job.plan, { signal, onProgress });
    // A cluster that fails under the load still gets its result.
    const filled = await readCluster(cluster).catch(() => before);
    await this.#warmUp();
    const [{ result, rounds }, unstored] = await countUnstored(cluster, () => this.#rounds());
    const isInterrupted = signal.aborted;
    const after = await readCluster(cluster).catch(() => filled);
    const steps = (options.html ?? options.report) === undefined ? [] : await this.#steps(result);
    return { result, unstored, rounds, steps, before, filled, after, isInterrupted };
  }

  async #warmUp(): Promise<void> {
    const { cluster, job, options, signal } = this;
    const { inFlight, rate } = job;
    const onProgress = () => this.#progress.show('warming up');
    await runLoad(hengeDriver(cluster), job.plan, { inFlight, rate, durationMs: options.warmup, signal, onProgress });
  }

  async #rounds(): Promise<Pick<Measured, 'result' | 'rounds'>> {
    const { cluster, job, options, signal } = this;
    const result = await runLoad(hengeDriver(cluster), job.plan, {
      inFlight: job.inFlight,
      rate: job.rate,
      durationMs: options.duration,
      intervalMs: options.duration / ROUNDS,
      signal,
      onProgress: (progress) => this.#progress.run(progress, options.duration),
    });
    const whole = Math.min(ROUNDS, Math.floor((result.seconds * 1000) / result.intervalMs));
    return { result, rounds: result.samples.slice(0, whole) };
  }

  async #steps({ perSecond }: LoadResult): Promise<Step[]> {
    const { cluster, job, options, signal } = this;
    const shares = job.rate === undefined ? STEPS_CLOSED : STEPS_OPEN;
    const durationMs = Math.min(STEP_MS_MAX, options.duration / shares.length);
    const inFlight = job.rate === undefined ? IN_FLIGHT_OPEN : job.inFlight;
    const steps: Step[] = [];
    for (const rate of new Set(shares.map((share) => Math.ceil(share * (job.rate ?? perSecond))))) {
      if (rate === 0) continue;
      this.#progress.show(`rising load, step ${steps.length + 1} of ${shares.length}: ${count(rate)}/s`);
      const result = await runLoad(hengeDriver(cluster), job.plan, { rate, inFlight, durationMs, signal });
      if (signal.aborted) break;
      steps.push({ rate, result });
    }
    return steps;
  }

  /** Its failure must not hide the result, or the error that ended the run. */
  async #cleanUp(): Promise<void> {
    if (this.options.keep) return;
    this.#progress.show('cleaning up');
    for (const prefix of this.job.cleared) {
      await this.cluster
        .behind(prefix)
        .clear()
        .catch(() => {
          this.#isClean = false;
        });
    }
  }
}

class Progress extends ProgressLine {
  #before = { calls: 0, elapsedMs: 0 };
  #drawnAtMs = 0;

  fill(written: number, keys: number): void {
    const nowMs = performance.now();
    if (nowMs - this.#drawnAtMs < REDRAW_MS) return;
    this.#drawnAtMs = nowMs;
    this.show(`writing ${keyCount(keys)}: ${percent(written, keys)}`);
  }

  run({ calls, failed, elapsedMs, summarize }: LoadProgress, durationMs: number): void {
    if (!isTerminal(process.stderr)) return;
    const rate = ((calls - this.#before.calls) * 1000) / Math.max(1, elapsedMs - this.#before.elapsedMs);
    this.#before = { calls, elapsedMs };
    const { p50, p99 } = summarize();
    this.show(
      `${duration(elapsedMs)} of ${duration(durationMs)}  ${count(rate)}/s  ` +
        `p50 ${latency(p50 * 1e3)}  p99 ${latency(p99 * 1e3)}${failed > 0 ? `  ${count(failed)} failed` : ''}`,
    );
  }
}
