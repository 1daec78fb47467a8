/** The course of a run: check for room, fill, warm up, measure, raise the load in steps, and clean up. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type LoadResult, mergeResults } from '../../bench/load/index.js';
import { chartIntervalMs } from '../../bench/report/index.js';
import type { HengeError } from '../../client/index.js';
import { printableLine } from '../../formats/printable.js';
import { Failure, printNote } from '../command.js';
import { count, duration, isTerminal } from '../terminal.js';
import type { PassCounts } from './first-pass.js';
import type { Generator, Round } from './generator.js';
import { IN_FLIGHT_OPEN, type Job, type Options } from './job.js';
import { withGenerators } from './processes.js';
import { Progress } from './progress.js';
import type { Target, Usage } from './target.js';
import { mergeUnstored, type Unstored } from './unstored.js';
import type { Written } from './written.js';

export interface Measured {
  /** Henge comes first. */
  readonly sides: readonly [Side, ...Side[]];
  /** As planned. Two sides take turns; the run of a single side is unbroken, and cut into rounds afterwards. */
  readonly rounds: number;
  /** From the first write to the end of the last turn. */
  readonly elapsedMs: number;
  readonly isInterrupted: boolean;
  /** The run's keys are deleted, or were to be kept. */
  readonly isClean: boolean;
}

export interface Side {
  readonly target: Target;
  /** All turns together. */
  readonly result: LoadResult;
  readonly turns: readonly LoadResult[];
  readonly warmUp: LoadResult | undefined;
  readonly unstored: Unstored;
  readonly trace: { readonly requests: number; readonly firstPass: PassCounts } | undefined;
  /** Open loops at rising rates. They run only for a report. */
  readonly steps: readonly Step[];
  /** After the fill, and after the measurement. */
  readonly filled: Usage | undefined;
  readonly after: Usage | undefined;
}

interface Step {
  readonly rate: number;
  readonly result: LoadResult;
}

interface Running {
  readonly target: Target;
  readonly generator: Generator;
  readonly turns: Round[];
  unfilled?: Unstored;
  warmUp?: Round;
  filled?: Usage | undefined;
}

const ROUNDS = 5;
/** More turns make a verdict firmer, but a short one has few calls for its p99. */
const TURNS = { min: 6, max: 20, lengthMs: 1_000 };
/** Shares of the rate that a closed loop reached. An open loop's steps do not exceed the rate that was asked for. */
const STEPS_CLOSED = [0.1, 0.25, 0.5, 0.75, 0.9];
const STEPS_OPEN = [0.2, 0.4, 0.6, 0.8, 1];
const STEP_MS_MAX = 5_000;
/** Time for a person to read a warning and press Ctrl-C. */
const WARNING_MS = 5_000;

export class Measurement {
  readonly #progress = new Progress();
  /** The caches whose clean-up failed. */
  readonly #unclean: { readonly name: string; readonly reason: string }[] = [];
  /** Has no entry for a target whose generators never connected. */
  readonly #written = new Map<Target, Written | undefined>();

  constructor(
    private readonly targets: readonly Target[],
    private readonly job: Job,
    private readonly options: Options,
    private readonly signal: AbortSignal,
  ) {}

  async run(): Promise<Measured> {
    const { prefix } = this.job;
    try {
      await this.#warn();
      const measured = await this.#connect([]).finally(() => this.#cleanUp());
      return { ...measured, isClean: this.#unclean.length === 0 };
    } catch (error) {
      const { code, message } = error as HengeError;
      if (code !== 'REFUSED') throw error;
      this.#unclean.length = 0;
      throw new Failure(`${message}. The run's keys begin with ${prefix}, and --prefix puts text before that.`);
    } finally {
      this.#progress.close();
      const keys = `The keys that begin with ${prefix}`;
      for (const { name, reason } of this.#unclean)
        printNote(printableLine(`${name}: ${keys} could not be deleted, and expire by themselves: ${reason}`));
    }
  }

  async #warn(): Promise<void> {
    const { get = 0, getMany = 0 } = this.job.workload.mix;
    const warnings = this.targets.flatMap(({ warning }) => warning ?? []);
    if (warnings.length === 0 || (!this.options.fill && get + getMany >= 1)) return;
    for (const warning of warnings) printNote(`Warning: ${warning}`);
    if (!isTerminal(process.stderr)) return;
    this.#progress.show(`starting in ${duration(WARNING_MS)}; Ctrl-C stops`);
    // An interruption only ends the wait: every later step checks the signal.
    await sleep(WARNING_MS, undefined, { signal: this.signal }).catch(() => undefined);
  }

  /** Measures once every target has its generators. They are gone before the clean-up, so no write follows that. */
  #connect(sides: readonly Running[]): Promise<Omit<Measured, 'isClean'>> {
    const { job, options, signal } = this;
    const target = this.targets[sides.length];
    if (target === undefined) return this.#measure(sides);
    const valueBytesMax = this.targets[0]?.valueBytesMax;
    return withGenerators({ job, options, route: target.route, valueBytesMax }, signal, (generator) =>
      this.#connect([...sides, { target, generator, turns: [] }]).finally(async () =>
        this.#written.set(target, await generator.written()),
      ),
    );
  }

  async #measure(running: readonly Running[]): Promise<Omit<Measured, 'isClean'>> {
    const {
      job: { inFlight, rate },
      options,
    } = this;
    const beganMs = performance.now();
    for (const side of running) {
      if (options.fill) side.unfilled = await this.#fill(side);
      side.filled = await side.target.usage();
    }
    this.#progress.show('warming up');
    for (const side of running)
      side.warmUp = await side.generator.run({ inFlight, rate, durationMs: options.warmup, isWarmUp: true });
    const rounds = await (running.length === 1 ? this.#runAlone(running[0] as Running) : this.#takeTurns(running));
    const [elapsedMs, isInterrupted] = [performance.now() - beganMs, this.signal.aborted];
    const sides: Side[] = [];
    for (const side of running) sides.push(await this.#finish(side));
    return { sides: sides as [Side, ...Side[]], rounds, elapsedMs, isInterrupted };
  }

  async #fill({ generator, target: { contender } }: Running): Promise<Unstored> {
    this.#progress.show(`writing keys to ${contender.name}`);
    try {
      return await generator.fill((written) => this.#progress.fill(written, this.job.keys));
    } catch (error) {
      const { code, message } = error as HengeError;
      // As a Failure, a refusal keeps its code on the way out of the connection.
      if (contender.isHenge) throw code === 'REFUSED' ? Object.assign(new Failure(message), { code }) : error;
      throw new Failure(printableLine(`${contender.name} did not take the run's keys: ${message}`));
    }
  }

  async #runAlone({ generator, turns }: Running): Promise<number> {
    const { inFlight, rate } = this.job;
    const durationMs = this.options.duration;
    const loop = { inFlight, rate, durationMs, intervalMs: chartIntervalMs(durationMs / ROUNDS) };
    this.#progress.show(`measuring for ${duration(durationMs)}`);
    turns.push(await generator.run(loop, (progress) => this.#progress.run(progress, durationMs)));
    return ROUNDS;
  }

  async #takeTurns(sides: readonly Running[]): Promise<number> {
    const {
      job: { inFlight, rate },
      options,
      signal,
    } = this;
    const rounds = Math.max(TURNS.min, Math.min(TURNS.max, Math.floor(options.duration / TURNS.lengthMs)));
    const durationMs = options.duration / rounds;
    const loop = { inFlight, rate, durationMs, intervalMs: chartIntervalMs(durationMs) };
    for (let round = 0; round < rounds; round++) {
      // Each side goes first in every other round, so that a drift of the machine favours neither.
      for (const { generator, target, turns } of round % 2 === 0 ? sides : sides.toReversed()) {
        if (signal.aborted) return rounds;
        if (turns.at(-1)?.isLast) continue;
        this.#progress.show(`round ${round + 1} of ${rounds}: ${target.contender.name}`);
        turns.push(await generator.run({ ...loop, turnsLeft: rounds - round }));
      }
    }
    return rounds;
  }

  async #finish({ target, generator, turns, filled, unfilled = new Map(), warmUp }: Running): Promise<Side> {
    const results = turns.map((turn) => turn.result);
    const result = mergeResults(results, 'sequential');
    const firstPass = turns.at(-1)?.firstPass ?? { requests: 0, hits: 0, misses: 0 };
    return {
      target,
      result,
      turns: results,
      warmUp: warmUp?.result,
      unstored: mergeUnstored([unfilled, ...turns.map(({ unstored }) => unstored)]),
      trace: this.job.isTrace ? { requests: generator.requests, firstPass } : undefined,
      filled,
      after: await target.usage(),
      steps: (this.options.html ?? this.options.report) === undefined ? [] : await this.#steps(generator, result),
    };
  }

  async #steps(generator: Generator, { perSecond }: LoadResult): Promise<Step[]> {
    const { job, options, signal } = this;
    const shares = job.rate === undefined ? STEPS_CLOSED : STEPS_OPEN;
    const durationMs = Math.min(STEP_MS_MAX, options.duration / shares.length);
    const inFlight = job.rate === undefined ? IN_FLIGHT_OPEN : job.inFlight;
    const steps: Step[] = [];
    for (const rate of new Set(shares.map((share) => Math.ceil(share * (job.rate ?? perSecond))))) {
      if (rate === 0) continue;
      this.#progress.show(`rising load, step ${steps.length + 1} of ${shares.length}: ${count(rate)}/s`);
      const { result } = await generator.run({ rate, inFlight, durationMs });
      if (signal.aborted) break;
      steps.push({ rate, result });
    }
    return steps;
  }

  /** Its failure must not hide the result, or the error that ended the run. */
  async #cleanUp(): Promise<void> {
    if (this.options.keep) return;
    this.#progress.show(this.signal.aborted ? 'cleaning up; Ctrl-C again leaves the keys to expire' : 'cleaning up');
    await Promise.all(
      this.targets.map((target) =>
        target
          .clear(this.#written.has(target) ? this.#written.get(target) : new Map())
          .catch(({ message }: Error) => this.#unclean.push({ name: target.contender.name, reason: message })),
      ),
    );
  }
}
