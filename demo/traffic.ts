/**
 * The application under load: visitors look cities up through the cache, and now and then sign a guest book.
 *
 * A look-up is one `getOrSet`. A signature is a plain write. Every signature that the cluster acknowledged must be
 * there at the end, whatever died meanwhile. A write whose connection broke may have been applied, so the client does
 * not repeat it by itself. This application may repeat it, because the same signature twice is still one signature.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { Ledger } from '../src/bench/ledger/index.js';
import { Latencies } from '../src/bench/load/latencies.js';
import { type Henge, HengeError } from '../src/index.js';
import { weightedDraw } from './draw.js';
import { type CityRecord, type Origin, POPULATIONS } from './origin.js';
import { Pace } from './pace.js';

/** Each has at most one request under way. They are enough to keep the origin busy. */
const VISITORS = 128;
/** One look-up in this many is followed by a signature. */
const LOOKUPS_PER_SIGNATURE = 20;
/**
 * Most attempts to write a signature, and the pause between them. Together they take longer than a cluster needs to
 * replace a leader that died.
 */
const WRITES_MAX = 20;
const WRITE_PAUSE_MS = 100;

interface Signature {
  readonly number: number;
  readonly city: string;
}

export interface Tally {
  requests: number;
  /** Served by the cache. */
  hits: number;
  /** Served by the origin, through a look-up of its own. */
  misses: number;
  /** Waited for a look-up of the same city that another visitor had begun. */
  joined: number;
  failures: number;
  /** Acknowledged signatures, and the repeated writes that they needed. */
  signatures: number;
  repeats: number;
  /** Look-ups that replicas served because the leader could not. */
  degraded: number;
  /** The last error, to help find its cause. */
  lastError: string;
}

export const cityKey = (index: number) => `city:${index}`;
export const signatureKey = (number: number) => `guest:${number}`;

export class Traffic {
  readonly tally: Tally = {
    requests: 0,
    hits: 0,
    misses: 0,
    joined: 0,
    failures: 0,
    signatures: 0,
    repeats: 0,
    degraded: 0,
    lastError: '',
  };
  readonly latencies = new Latencies();
  readonly hitLatencies = new Latencies();
  readonly missLatencies = new Latencies();
  /** All signatures by their numbers, and which of them the cluster has acknowledged. */
  readonly signatures: Signature[] = [];
  readonly ledger = new Ledger();
  /** Cities that were looked up, by index. */
  readonly visited = new Set<number>();

  private readonly cluster: Henge;
  private readonly origin: Origin;
  private readonly drawCity = weightedDraw(POPULATIONS, Math.random);
  private readonly loading = new Set<number>();
  private readonly pace = new Pace();
  private isWatched: (key: string) => boolean = () => false;
  private longestMs = 0;

  constructor(cluster: Henge, origin: Origin) {
    this.cluster = cluster;
    this.origin = origin;
    cluster.on('degraded', (count) => {
      this.tally.degraded += count;
    });
  }

  /** Starts to measure the longest write among the keys that `isWatched` selects. */
  watch(isWatched: (key: string) => boolean): void {
    this.isWatched = isWatched;
    this.longestMs = 0;
  }

  /** Longest time from the first attempt at a write to its acknowledgement. */
  get longestWriteMs(): number {
    return this.longestMs;
  }

  /** Keeps all visitors busy until `signal` is aborted, and resolves when the last of them is done. */
  async run(signal: AbortSignal): Promise<void> {
    const visitor = async () => {
      while (!signal.aborted) {
        await sleep(Math.round(2 * Math.random() * this.pace.pauseMs));
        const city = await this.lookUp(this.drawCity());
        if (city !== undefined && this.tally.requests % LOOKUPS_PER_SIGNATURE === 0) await this.sign(city);
      }
    };
    await Promise.all(Array.from({ length: VISITORS }, visitor));
  }

  private async lookUp(index: number): Promise<CityRecord | undefined> {
    const begin = performance.now();
    const isJoining = this.loading.has(index);
    let isLoading = false;
    this.visited.add(index);
    try {
      const city = await this.cluster.getOrSet(cityKey(index), () => {
        isLoading = true;
        this.loading.add(index);
        return this.origin.lookup(index);
      });
      this.count(isLoading ? 'misses' : isJoining ? 'joined' : 'hits', (performance.now() - begin) * 1000);
      return city;
    } catch (error) {
      this.fail(error);
      return undefined;
    } finally {
      this.tally.requests++;
      if (isLoading) this.loading.delete(index);
    }
  }

  private count(outcome: 'hits' | 'misses' | 'joined', microseconds: number): void {
    this.tally[outcome]++;
    if (outcome === 'hits') this.pace.noteHit(microseconds / 1000, performance.now());
    this.latencies.record(microseconds);
    (outcome === 'hits' ? this.hitLatencies : this.missLatencies).record(microseconds);
  }

  private async sign(city: CityRecord): Promise<void> {
    const signature: Signature = { number: this.signatures.length, city: city.name };
    const key = signatureKey(signature.number);
    const begin = performance.now();
    this.signatures.push(signature);
    try {
      await this.ledger.write(signature.number, 'set', () => this.writePatiently(key, signature));
      this.tally.signatures++;
      if (this.isWatched(key)) this.longestMs = Math.max(this.longestMs, performance.now() - begin);
    } catch (error) {
      this.fail(error);
    }
  }

  private async writePatiently(key: string, signature: Signature): Promise<void> {
    for (let writes = 1; ; writes++) {
      try {
        return await this.cluster.set(key, signature);
      } catch (error) {
        if (!(error instanceof HengeError && error.retryable) || writes === WRITES_MAX) {
          // Even if this attempt was refused, an earlier one may have been applied.
          throw writes === 1 ? error : new Error((error as Error).message, { cause: error });
        }
        this.tally.repeats++;
        await sleep(WRITE_PAUSE_MS);
      }
    }
  }

  private fail(error: unknown): void {
    this.tally.failures++;
    this.tally.lastError = error instanceof Error ? error.message : String(error);
  }
}
