/**
 * Remembers since when each node has been no member. A node drops its items when it installs such an epoch, so one that
 * is still in an earlier epoch must not be admitted: it may have slept through its removal.
 *
 * Asking for the current epoch would do too, but would make a new node wait whenever it is a moment behind.
 */
import { type EpochRecord, participantsOf } from '../records.js';

export class Outsiders {
  /** The last epoch that listed each node, among those from `#firstEpoch` on. */
  readonly #listedIn = new Map<string, number>();
  /** All epochs from this one to `#lastEpoch` were noted. */
  #firstEpoch = 0;
  #lastEpoch = -1;

  note(current: EpochRecord): void {
    if (current.epoch !== this.#lastEpoch && current.epoch !== this.#lastEpoch + 1) {
      this.#firstEpoch = current.epoch;
      this.#listedIn.clear();
    }
    this.#lastEpoch = current.epoch;
    for (const { name } of participantsOf(current)) this.#listedIn.set(name, current.epoch);
  }

  /** From this epoch on, none is known to have listed the node. */
  sinceEpoch(name: string): number {
    const listedIn = this.#listedIn.get(name);
    return listedIn === undefined ? this.#firstEpoch : listedIn + 1;
  }
}
