/**
 * Writes that continue through faults. Each key has one writer, which writes growing numbers at one acknowledgement
 * level. A write was lost if a key's value is lower than the highest acknowledged one.
 */
import type { AckLevel, Henge } from '../../src/client/index.js';

const WRITERS = 8;
/** Pause between a writer's writes: some thousand writes a second are enough, and leave CPU time for the nodes. */
const PAUSE_MS = 1;
/** Pause after a failed write, so that a load whose writes all fail leaves CPU time for the recovery. */
const FAILED_PAUSE_MS = 20;

const pause = (forMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, forMs));

export class SteadyLoad {
  readonly acknowledged = new Map<string, number>();
  /** The last write of each of these has failed. */
  readonly failed = new Set<string>();
  acknowledgements = 0;
  failures = 0;
  lastFailure: unknown;
  readonly #client: Henge;
  readonly #ack: AckLevel;
  #isStopped = false;
  readonly #running: Promise<unknown>;

  constructor(client: Henge, keys: readonly string[], ack: AckLevel) {
    this.#client = client;
    this.#ack = ack;
    this.#running = Promise.all(
      Array.from({ length: WRITERS }, (_, writer) => this.#write(keys.filter((_key, at) => at % WRITERS === writer))),
    );
  }

  /** Resolves when `more` further writes were acknowledged. */
  async goesOn(more: number): Promise<void> {
    const target = this.acknowledgements + more;
    while (this.acknowledgements < target) await pause(10);
  }

  async fails(more: number): Promise<void> {
    const target = this.failures + more;
    while (this.failures < target) await pause(10);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  /** Keys whose value is older than the newest acknowledged one, as `KEY: VALUE instead of ACKNOWLEDGED`. */
  async lost(isJudged = (_key: string): boolean => true): Promise<readonly string[]> {
    const lost: string[] = [];
    for (const [key, acknowledged] of this.acknowledged) {
      if (!isJudged(key)) continue;
      const value = (await this.#client.get<number>(key, { read: 'quorum' })) ?? 0;
      if (value < acknowledged) lost.push(`${key}: ${value} instead of ${acknowledged}`);
    }
    return lost;
  }

  async #write(keys: readonly string[]): Promise<void> {
    for (let value = 1; !this.#isStopped; value++) {
      for (const key of keys) await this.#writeOnce(key, value);
    }
  }

  async #writeOnce(key: string, value: number): Promise<void> {
    if (this.#isStopped) return;
    try {
      await this.#client.set(key, value, { ack: this.#ack });
      this.acknowledged.set(key, value);
      this.failed.delete(key);
      this.acknowledgements++;
      await pause(PAUSE_MS);
    } catch (error) {
      this.failures++;
      this.failed.add(key);
      this.lastFailure = error;
      await pause(FAILED_PAUSE_MS);
    }
  }
}
