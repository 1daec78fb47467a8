/**
 * The guarantees for nodes that return (returns/). A ledger follows each key through the writes of a story, and says
 * which values a read may find.
 *
 * - **A blind write holds.** After a plain set, a delete, a clear, an invalidation or a logout, no earlier value comes
 *   back, whichever node returns and whatever has become of the others.
 * - **A derived write loses to absent copies.** If no present node has the key's newest write, a write that is derived
 *   from the local state changes nothing for good, and no read at `quorum` finds its result.
 * - **Any other derived write stays,** unless the older items of its slot were hidden.
 */
import type { Complaint } from './history.js';

/** Undefined stands for a miss. */
export type Value = string | number | undefined;

/** Whether the key's newest write is on absent nodes alone. `maybe`: it is, but a failover may lose it. */
export type Rivalry = 'yes' | 'no' | 'maybe';

export class Ledger {
  #values: readonly Value[] = [undefined];
  /** The writes so far, for complaints. */
  readonly #writes: string[] = [];

  constructor(readonly key: string) {}

  get values(): readonly Value[] {
    return this.#values;
  }

  /** `isSure`: the write was acknowledged, and no fault of the story may lose it. */
  noteBlind(name: string, value: Value, isSure: boolean): void {
    this.#note(isSure ? name : `perhaps ${name}`, isSure ? [value] : [...this.#values, value]);
  }

  /** `results`: what the write makes of the values that the leader may have. */
  noteDerived(name: string, results: readonly Value[], rivalry: Rivalry): void {
    const values = { yes: this.#values, no: results, maybe: [...this.#values, ...results] }[rivalry];
    this.#note(rivalry === 'yes' ? `${name} without the newest write` : name, values);
  }

  /** A read has found the value while all copies were in sync, so the key keeps it. */
  noteSettled(value: Value): void {
    this.#values = [value];
  }

  check(found: Value, when: string, mayMiss: () => boolean): Complaint[] {
    if (this.#values.includes(found) || (found === undefined && mayMiss())) return [];
    const wanted = this.#values.map(shown).join(' or ');
    return [`${this.key} is ${shown(found)} ${when}, not ${wanted}, after: ${this.#writes.join(', ')}`];
  }

  #note(name: string, values: readonly Value[]): void {
    this.#writes.push(name);
    this.#values = [...new Set(values)];
  }
}

const shown = (value: Value): string => (value === undefined ? 'missing' : `'${value}'`);
