/** A cache that `henge bench` measures, apart from the load: what it is, how much room it has, and its clean-up. */
import type { Contender } from '../../bench/report/index.js';
import type { RedisRoute } from './redis/client.js';
import type { Written } from './written.js';

export interface Target {
  readonly contender: Contender;
  /** Undefined for Henge. */
  readonly route: RedisRoute | undefined;
  /** Henge's limit, if the trace has a larger value. */
  readonly valueBytesMax?: number | undefined;
  readonly before: Usage | undefined;
  /** A sentence for the user if the run's keys may not fit. */
  readonly warning: string | undefined;
  /** Sentences that a reader needs to judge this side's figures. */
  readonly notes: readonly string[];
  /** Undefined if the cache does not tell, so that one that fails under the load still gets its result. */
  usage(): Promise<Usage | undefined>;
  /** Deletes the run's keys. `written` is undefined if it is not known which of them exist. */
  clear(written: Written | undefined): Promise<void>;
}

/** Sums over Henge's nodes, or over the masters of a Redis. */
export interface Usage {
  readonly items: number;
  readonly bytes: number;
  readonly evictions: number;
  /** Henge's epoch and its silent nodes, in words. */
  readonly membership?: string;
}
