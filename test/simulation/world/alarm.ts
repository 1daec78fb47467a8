/** The timeout of a daemon's I/O thread: of all moments that are set, only the earliest one wakes it. */
export class Alarm {
  #atMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly later: (delayMs: number, run: () => void) => void,
    private readonly wake: () => void,
  ) {}

  set(nowMs: number, inMs: number | undefined): void {
    if (inMs === undefined || nowMs + inMs >= this.#atMs) return;
    const atMs = nowMs + inMs;
    this.#atMs = atMs;
    this.later(Math.ceil(inMs), () => {
      if (this.#atMs !== atMs) return;
      this.#atMs = Number.POSITIVE_INFINITY;
      this.wake();
    });
  }
}
