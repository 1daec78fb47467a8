/**
 * The load of `henge bench`: reads and writes over a fixed set of keys, drawn uniformly or by Zipf's law.
 *
 * Keys and the value are made before the run, so that the run measures the cluster and not the making of strings.
 */

import type { Outcome } from '../../bench/load/index.js';
import type { Henge, HengeError } from '../../client/index.js';
import { weightedDraw } from './draw.js';
import { seededRandom } from './seeded-random.js';

export interface WorkloadOptions {
  readonly keys: number;
  readonly valueBytes: number;
  /** Share of the operations that are reads, from 0 to 1. */
  readonly readRatio: number;
  /** Exponent of Zipf's law; 0 draws every key equally often. */
  readonly skew: number;
  /** The same seed gives the same value and the same sequence of operations. */
  readonly seed: number;
}

/** All keys are in this namespace, so that the clean-up finds them. */
const NAMESPACE = 'henge-bench';
/** If the clean-up does not happen, the keys expire by themselves. */
const TTL_MS = 3_600_000;
/** Writes under way at once while the keys are filled in. */
const FILL_IN_FLIGHT = 256;

export class Workload {
  private readonly keys: readonly string[];
  private readonly value: Buffer;
  private readonly random: () => number;
  private readonly drawKey: () => number;

  constructor(
    private readonly cluster: Henge,
    private readonly options: WorkloadOptions,
  ) {
    this.keys = Array.from({ length: options.keys }, (_, index) => `${NAMESPACE}:${String(index).padStart(8, '0')}`);
    this.random = seededRandom(options.seed);
    this.value = Buffer.from(Array.from({ length: options.valueBytes }, () => this.random() * 256));
    // Zipf's law: the key at place n, counted from 1, has the weight 1 / n^skew.
    const weights = Float64Array.from(this.keys, (_, index) => (index + 1) ** -options.skew);
    this.drawKey = weightedDraw(weights, this.random);
  }

  async fill(onProgress: (written: number) => void): Promise<void> {
    let next = 0;
    const lane = async () => {
      for (let key = this.keys[next++]; key !== undefined; key = this.keys[next++]) {
        await this.cluster.set(key, this.value, { ttl: TTL_MS });
        onProgress(next);
      }
    };
    await Promise.all(Array.from({ length: FILL_IN_FLIGHT }, lane));
  }

  /** One operation. Never throws. */
  readonly operation = async (): Promise<Outcome> => {
    const key = this.keys[this.drawKey()] as string;
    try {
      if (this.random() < this.options.readRatio) {
        return (await this.cluster.get(key)) === undefined ? 'miss' : 'hit';
      }
      await this.cluster.set(key, this.value, { ttl: TTL_MS });
      return 'written';
    } catch (error) {
      return { failure: (error as HengeError).code };
    }
  };

  async clear(): Promise<void> {
    await this.cluster.namespace(NAMESPACE).clear();
  }
}
