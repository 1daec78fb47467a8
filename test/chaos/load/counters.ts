/** Keys that all callers increment. */

import type { Finding } from '../../../rig/chaos/history.js';
import type { Random } from '../../../rig/random.js';
import type { Costs } from '../judge/costs.js';
import { type Count, type Increment, judgeCounter } from '../judge/counter.js';
import type { Caller } from './caller.js';
import { inBatches, type Part } from './part.js';

interface Counter {
  readonly key: string;
  readonly increments: Increment[];
  readonly reads: Count[];
}

export class Counters implements Part {
  readonly #caller: Caller;
  readonly #random: Random;
  readonly #counters: readonly Counter[];

  constructor(caller: Caller, random: Random, { prefix, keys }: { readonly prefix: string; readonly keys: number }) {
    this.#caller = caller;
    this.#random = random;
    this.#counters = Array.from({ length: keys }, (_, at) => ({ key: `${prefix}:${at}`, increments: [], reads: [] }));
  }

  fill(): Promise<void> {
    return inBatches(this.#counters, (counter) => this.#increment(counter));
  }

  read(): Promise<void> {
    return this.#read(this.#random.pick(this.#counters));
  }

  write(): Promise<void> {
    return this.#increment(this.#random.pick(this.#counters));
  }

  check(): Promise<void> {
    return inBatches(this.#counters, (counter) => this.#read(counter));
  }

  judge(costs: Costs): Finding[] {
    return this.#counters.flatMap((counter) => judgeCounter(counter, costs) ?? []);
  }

  async #increment({ key, increments }: Counter): Promise<void> {
    const result = await this.#caller.write(
      'quorum',
      (client) => client.increment(key, 1, { ack: 'quorum' }),
      key,
      false,
    );
    const { beganMs, endedMs, outcome, value } = result;
    increments.push({ beganMs, endedMs, outcome, count: value });
  }

  async #read({ key, reads }: Counter): Promise<void> {
    const level = this.#random.pick(['primary', 'quorum'] as const);
    const { beganMs, endedMs, outcome, value } = await this.#caller.read(
      level,
      (client) => client.get<number>(key, { read: level }),
      key,
    );
    if (outcome === 'ok') reads.push({ beganMs, endedMs, level, count: value ?? 0 });
  }
}
