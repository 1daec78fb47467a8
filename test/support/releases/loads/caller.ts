/** Makes the calls of a load or a bystander, and counts their outcomes. */
import { seededRandom } from '../../seeded-random.js';
import type { Calls, Pace } from './load.js';
import type { Side } from './stage.js';

const CALLS_PER_STEP = 4;
const HOT_SHARE = 0.7;

/** The caller that a tally belongs to. */
export interface Origin {
  readonly side: Side;
  /** The name of a load, or a description of a bystander. */
  readonly caller: string;
  /** The load whose client makes them. A bystander with a client of its own has none. */
  readonly load?: string;
}

/** The outcomes of one kind of call that began in one phase. */
export interface Tally extends Origin {
  readonly phase: string;
  readonly kind: string;
  calls: number;
  /** The code of each call that was not served, be it with an error or with a wrong result. */
  readonly failures: string[];
  /** The codes of the latter. */
  readonly wrongResults: string[];
}

export interface Draws extends Pace {
  readonly keys: readonly string[];
  readonly seed: number;
}

/** The sequence of calls depends on the seed alone, never on results. */
export class Caller {
  readonly tallies: Tally[] = [];
  readonly #weighted: readonly string[];
  readonly #random: () => number;
  readonly #hotKey: string;

  constructor(
    private readonly origin: Origin,
    private readonly calls: Calls,
    private readonly draws: Draws,
  ) {
    this.#weighted = Object.keys(calls).flatMap((kind) => Array(draws.rare?.includes(kind) ? 1 : 10).fill(kind));
    this.#random = seededRandom(draws.seed);
    this.#hotKey = this.#pick(draws.keys);
  }

  /** A step's calls begin together, which saves most of the system calls. */
  step(phase: string): Promise<void>[] {
    return Array.from({ length: this.draws.callsPerStep ?? CALLS_PER_STEP }, () => this.#call(phase));
  }

  async #call(phase: string): Promise<void> {
    const tally = this.#tallyOf(phase, this.#pick(this.#weighted));
    const key = !this.draws.isEven && this.#random() < HOT_SHARE ? this.#hotKey : this.#pick(this.draws.keys);
    tally.calls++;
    await this.calls[tally.kind]?.(key, this.#random()).catch((error) => {
      tally.failures.push(error.code ?? error.cause?.code ?? String(error));
      if (error.isWrongResult) tally.wrongResults.push(error.code);
    });
  }

  #tallyOf(phase: string, kind: string): Tally {
    const known = this.tallies.find((tally) => tally.phase === phase && tally.kind === kind);
    const tally = known ?? { ...this.origin, phase, kind, calls: 0, failures: [], wrongResults: [] };
    if (known === undefined) this.tallies.push(tally);
    return tally;
  }

  #pick<T>(all: readonly T[]): T {
    return all[Math.floor(this.#random() * all.length)] as T;
  }
}
