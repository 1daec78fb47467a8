/** Log records that wait for their second replay, the oldest first. */

/** With more, the oldest are due early. */
const BYTES_MAX = 128 * 2 ** 20;
const DUE_BYTES_MAX = 2 ** 20;

interface Waiting<Place> {
  readonly records: Buffer;
  readonly after: Place;
  readonly isGap: boolean;
  readonly dueAtMs: number;
}

export class Delayed<Place> {
  readonly #waiting: Waiting<Place>[] = [];
  #bytes = 0;
  #gaps = 0;

  get dueAtMs(): number {
    return this.#waiting[0]?.dueAtMs ?? Number.POSITIVE_INFINITY;
  }

  get hasGap(): boolean {
    return this.#gaps > 0;
  }

  add(one: Waiting<Place>): void {
    this.#waiting.push(one);
    this.#bytes += one.records.length;
    this.#gaps += Number(one.isGap);
  }

  /** Due records stay until they are dropped. */
  due(nowMs: number): Waiting<Place>[] {
    let [count, bytes] = [0, 0];
    for (const { records, dueAtMs } of this.#waiting) {
      if (bytes >= DUE_BYTES_MAX || (dueAtMs > nowMs && this.#bytes - bytes <= BYTES_MAX)) break;
      [count, bytes] = [count + 1, bytes + records.length];
    }
    return this.#waiting.slice(0, count);
  }

  drop(count: number): void {
    for (const { records, isGap } of this.#waiting.splice(0, count)) {
      this.#bytes -= records.length;
      this.#gaps -= Number(isGap);
    }
  }
}
