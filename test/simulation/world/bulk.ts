/**
 * Uneven data: many items of mixed sizes in few slots, written once before the faults and read once after them. They
 * make indexes grow, and streams, digests and drops take many steps. They are too many for the history.
 */
import { slotOf } from '../../../src/ring/index.js';
import { unevenBytes } from '../../support/uneven.js';
import type { SimClient } from './client.js';
import { keyInSlot } from './keys.js';
import { SLOTS } from './node.js';
import type { World } from './world.js';

export interface BulkOptions {
  readonly items: number;
  /** Number of hash tags. The first is in the slot of the workload's first register. */
  readonly tags: number;
}

/** Fewer than a link's ring holds. */
const BATCH = 250;
const BYTES_MAX = 1_000;
const WAIT_MS_MAX = 10_000;

const valueAt = (at: number): string => String(at).padEnd(unevenBytes(at, BYTES_MAX));

export class Bulk {
  constructor(
    private readonly world: World,
    private readonly client: SimClient,
    private readonly options: BulkOptions,
  ) {}

  write(): Promise<void> {
    return this.#inBatches(async (numbers) => {
      const entries = numbers.map((at) => [this.#keyOf(at), valueAt(at)] as const);
      const { outcome } = await this.client.call((henge) => henge.setMany(entries, { ack: 'all' }));
      if (outcome !== 'ok') this.world.violation(`a write of uneven data ended as ${outcome}`);
    });
  }

  /** Resolves to the keys that are missing or have another value. */
  async lost(): Promise<readonly string[]> {
    const lost: string[] = [];
    await this.#inBatches(async (numbers) => {
      const ended = await this.client.call((henge) => henge.getMany(numbers.map((at) => this.#keyOf(at))));
      const values = ended.outcome === 'ok' ? ended.result : [];
      lost.push(...numbers.filter((at, place) => values[place] !== valueAt(at)).map((at) => this.#keyOf(at)));
    });
    return lost;
  }

  #keyOf(at: number): string {
    return keyInSlot(`u${at}`, (slotOf('q0') + (at % this.options.tags)) % SLOTS);
  }

  async #inBatches(call: (numbers: readonly number[]) => Promise<void>): Promise<void> {
    const { schedule } = this.world;
    for (let from = 0; from < this.options.items; from += BATCH) {
      const numbers = Array.from({ length: Math.min(BATCH, this.options.items - from) }, (_, at) => from + at);
      let isDone = false;
      const run = async (): Promise<void> => {
        await call(numbers);
        isDone = true;
      };
      schedule.after(0, () => this.client.application.enter(() => void run()));
      await schedule.runUntil(schedule.nowMs + WAIT_MS_MAX, () => isDone);
      if (!isDone) throw new Error('a call with uneven data has no answer');
    }
  }
}
