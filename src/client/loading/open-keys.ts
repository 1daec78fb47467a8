/** Counts the keys of a list that have begun and have no result yet. */

export class OpenKeys {
  count = 0;
  /** Keys that have waited for `staleIfSlow`, each with the function that gives it its stale value. */
  readonly #overdue = new Map<number, () => void>();
  #onEmpty: (() => void) | undefined;

  end(index: number): void {
    if (--this.count === 0) this.#onEmpty?.();
    if (this.#overdue.size === 0) return;
    this.#overdue.delete(index);
    this.#releaseIfAlone();
  }

  /** A stale value saves no time while the list waits for another key. */
  noteOverdue(index: number, giveUp: () => void): void {
    this.#overdue.set(index, giveUp);
    this.#releaseIfAlone();
  }

  emptied(): Promise<void> {
    return new Promise((resolve) => {
      this.#onEmpty = resolve;
      if (this.count === 0) resolve();
    });
  }

  #releaseIfAlone(): void {
    if (this.#overdue.size < this.count) return;
    for (const giveUp of this.#overdue.values()) giveUp();
    this.#overdue.clear();
  }
}
