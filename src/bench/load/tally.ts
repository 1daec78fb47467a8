/**
 * Counts the operations of a load: in all, and in samples of equal length for timelines. An operation belongs to the
 * sample in which it ends, and latencies are those of successes. Memory is bounded, however long a run is.
 */
import { FINE_STEPS, Latencies, msOf } from './latencies.js';
import { joinSlices, SLICE_PRECISION, type Slice } from './slices.js';

/** How one operation ended. A read of several keys gives both counts, and a failure carries a short stable code. */
export type Outcome =
  | 'hit'
  | 'miss'
  | 'written'
  | { readonly hits: number; readonly misses: number }
  | { readonly failure: string; readonly reason?: string | undefined };

export interface Sample {
  /** Start of the sample, from the start of the load. */
  readonly atMs: number;
  /** Calls that ended, the failed ones included. */
  readonly calls: number;
  readonly failed: number;
  /** Latencies are 0 if no call succeeded. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  /** CPU time of the whole process. */
  readonly cpuMicroseconds: number;
}

interface Sampling {
  readonly durationMs: number;
  readonly intervalMs?: number | undefined;
  readonly onSample?: ((sample: Sample, latencies: Latencies) => void) | undefined;
}

/** More than a chart can show. A load without a fixed end keeps its latest samples. */
const SAMPLES_MAX = 10_000;
/** Bounds the codes of a client whose errors are all different. */
const CODES_MAX = 50;
/** Enough for a sentence. An error may quote a whole value. */
const REASON_LENGTH_MAX = 300;

export class Tally {
  /** Operations that ended, the failed ones included. */
  operations = 0;
  failed = 0;
  /** Keys that reads found, and did not find. */
  hits = 0;
  misses = 0;
  readonly failures = new Map<string, number>();
  /** The message of the first failure with each code. */
  readonly reasons = new Map<string, string>();
  /** Open loop: operations that were due but never started, because `inFlight` others were under way. */
  unstarted = 0;
  readonly readLatencies = new Latencies(FINE_STEPS);
  readonly writeLatencies = new Latencies(FINE_STEPS);
  /** Open loop: how long after their due time operations started. Their latencies include it. */
  readonly startDelays = new Latencies(FINE_STEPS);
  readonly samples: Sample[] = [];
  readonly intervalMs: number;
  private readonly sampleLatencies = new Latencies(FINE_STEPS);
  /** Each with the start of the oldest call that ended in it. */
  private readonly stretches: (Omit<Slice, 'waitingMs'> & { readonly oldestMs: number })[] = [];
  private sampleOldestMs = Number.POSITIVE_INFINITY;
  private sampleFailed = 0;
  private sampleIndex = 0;
  private sampleEndMs: number;
  private sampleCpu = process.cpuUsage();
  private isClosed = false;
  readonly beganAtMs = performance.now();

  constructor(private readonly sampling: Sampling) {
    const { durationMs, intervalMs = 1_000 } = sampling;
    this.intervalMs = Math.max(intervalMs, Number.isFinite(durationMs) ? Math.ceil(durationMs / SAMPLES_MAX) : 0);
    this.sampleEndMs = this.beganAtMs + this.intervalMs;
  }

  /** Reads and writes together. Each use merges two histograms. */
  get latencies(): Latencies {
    const all = new Latencies(FINE_STEPS);
    all.add(this.readLatencies);
    all.add(this.writeLatencies);
    return all;
  }

  /** Hot path: two histogram records, no allocation. */
  record(outcome: Outcome, beganMs: number, doneMs: number): void {
    if (this.isClosed) return;
    this.advance(doneMs);
    this.operations++;
    if (beganMs < this.sampleOldestMs) this.sampleOldestMs = beganMs;
    if (outcome === 'hit') this.hits++;
    else if (outcome === 'miss') this.misses++;
    else if (outcome !== 'written') {
      if ('failure' in outcome) {
        this.fail(outcome.failure, outcome.reason);
        return;
      }
      this.hits += outcome.hits;
      this.misses += outcome.misses;
    }
    const microseconds = (doneMs - beganMs) * 1000;
    (outcome === 'written' ? this.writeLatencies : this.readLatencies).record(microseconds);
    this.sampleLatencies.record(microseconds);
  }

  /** Ends the samples that are over, also those in which nothing happened. */
  advance(nowMs: number): void {
    while (nowMs >= this.sampleEndMs) {
      this.endStretch(this.intervalMs, this.sampleFailed);
      this.endSample();
    }
  }

  /** Ends the count. A last stretch under half an interval gives a sample only if it has failures or is the first. */
  close(nowMs: number): void {
    this.advance(nowMs);
    this.endStretch(this.intervalMs - (this.sampleEndMs - nowMs), this.sampleFailed + this.unstarted);
    const isShort = this.sampleEndMs - nowMs > this.intervalMs / 2;
    if (!isShort || this.sampleFailed > 0 || this.sampleIndex === 0) this.endSample();
    this.isClosed = true;
  }

  /** After `close`. Unstarted operations fail in the last slice. A load without a fixed end has none. */
  slices(): Slice[] {
    const slices: Slice[] = [];
    let waitingSinceMs = Number.POSITIVE_INFINITY;
    for (const [at, { oldestMs, ...stretch }] of [...this.stretches.entries()].reverse()) {
      slices.push({ ...stretch, waitingMs: Math.max(0, this.beganAtMs + (at + 1) * this.intervalMs - waitingSinceMs) });
      waitingSinceMs = Math.min(waitingSinceMs, oldestMs);
    }
    slices.reverse();
    // The rate of a short rest would be mostly chance.
    const rest = slices.at(-1);
    if (rest && rest.lengthMs < this.intervalMs / 2) slices.push(joinSlices(slices.splice(-2), 'sequential'));
    return slices;
  }

  private endStretch(lengthMs: number, failed: number): void {
    if (!Number.isFinite(this.sampling.durationMs)) return;
    const { user, system } = process.cpuUsage(this.sampleCpu);
    this.stretches.push({
      lengthMs,
      succeeded: this.sampleLatencies.count,
      failed,
      histogram: this.sampleLatencies.histogram(SLICE_PRECISION),
      cpuMicroseconds: user + system,
      oldestMs: this.sampleOldestMs,
    });
    this.sampleOldestMs = Number.POSITIVE_INFINITY;
  }

  private fail(code: string, reason: string | undefined): void {
    const counted = this.failures.has(code) || this.failures.size < CODES_MAX ? code : 'OTHER';
    this.failures.set(counted, (this.failures.get(counted) ?? 0) + 1);
    if (reason && !this.reasons.has(counted)) this.reasons.set(counted, reason.slice(0, REASON_LENGTH_MAX));
    this.failed++;
    this.sampleFailed++;
  }

  private endSample(): void {
    const latencies = this.sampleLatencies;
    const { user, system } = process.cpuUsage(this.sampleCpu);
    const sample = {
      atMs: this.sampleIndex++ * this.intervalMs,
      calls: latencies.count + this.sampleFailed,
      failed: this.sampleFailed,
      p50Ms: msOf(latencies.percentile(50)),
      p99Ms: msOf(latencies.percentile(99)),
      maxMs: msOf(latencies.percentile(100)),
      cpuMicroseconds: user + system,
    };
    this.sampleCpu = process.cpuUsage();
    this.sampleFailed = 0;
    this.sampleEndMs += this.intervalMs;
    if (this.samples.push(sample) > SAMPLES_MAX + 1) this.samples.shift();
    this.sampling.onSample?.(sample, latencies);
    latencies.reset();
  }
}

/** Names a failure by the error's code, by the first word of a Redis error (CLUSTERDOWN), or by its class. */
export function failureOf(error: unknown): Outcome {
  const { code, name, message } = (error ?? {}) as { code?: unknown; name?: string; message?: string };
  const failure = typeof code === 'string' ? code : (/^[A-Z]{3,}\b/.exec(message ?? '')?.[0] ?? name ?? 'Error');
  return { failure, reason: message };
}
