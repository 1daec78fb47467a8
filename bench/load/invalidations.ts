/**
 * The deletes of a cache-aside app. It has changed a row in its database, and deletes the cached copy. If that fails,
 * it can only log the error, and readers may get the old row until its TTL ends.
 */
import { generate, inLanes, type Outcome, type Run } from '../../src/bench/load/index.js';
import type { Callers } from './callers.js';

export interface InvalidationOptions {
  readonly ratePerSecond: number;
  /** Each row is deleted once, so the deletes end when these run out. */
  readonly rows: number;
}

export interface Invalidated {
  readonly failed: number;
  /** Rows that were to be deleted, and can still be read. */
  readonly stale: number;
}

const AT_ONCE = 32;

export class Invalidations {
  readonly #stop = new AbortController();
  #running: Promise<Run> | undefined;
  #issued = 0;

  constructor(
    private readonly client: Pick<Callers, 'get' | 'set' | 'delete'>,
    private readonly options: InvalidationOptions,
    private readonly prefix = '',
  ) {}

  fill(): Promise<void> {
    return inLanes(new Array(this.options.rows).keys(), AT_ONCE, (row) => this.client.set(this.#keyOf(row), 'old'));
  }

  start(): void {
    const { ratePerSecond: rate, rows } = this.options;
    const operation = () => this.client.delete(this.#keyOf(this.#issued++)).then((): Outcome => 'written');
    const pace = { rate, batchMs: 1_000 / rate, inFlight: rows, durationMs: (1_000 * rows) / rate };
    this.#running = generate({ ...pace, operation, signal: this.#stop.signal });
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  /** Call this after `stop`, once the cluster serves all keys again. */
  async judge(): Promise<Invalidated> {
    let stale = 0;
    await inLanes(new Array(this.#issued).keys(), AT_ONCE, async (row) => {
      if ((await this.client.get(this.#keyOf(row))) !== undefined) stale++;
    });
    return { failed: (await this.#running)?.tally.failed ?? 0, stale };
  }

  #keyOf(row: number): string {
    return `${this.prefix}row:${row}`;
  }
}
