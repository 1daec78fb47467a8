/** Lets a limited number of requests work at once. The others wait in order, and are refused if that takes too long. */
import { HttpError } from './respond.js';

/** Half of the time that the server gives a whole request. */
const WAIT_MS_MAX = 30_000;
/** Waiting requests must leave some of the server's 1,000 connections to probes and scrapes. */
const WAITING_MAX = 256;

export class Turns {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(
    private readonly count: number,
    private readonly waitMsMax = WAIT_MS_MAX,
  ) {
    this.#free = count;
  }

  /** @throws HttpError 503 if too many wait, or no turn came in time */
  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await this.#wait();
    try {
      return await work();
    } finally {
      const [next] = this.#waiting;
      if (next === undefined) this.#free++;
      else next();
    }
  }

  #wait(): Promise<void> {
    if (this.#waiting.size >= WAITING_MAX) throw new HttpError(503, `${WAITING_MAX} requests are waiting`, 'BUSY');
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        this.#waiting.delete(begin);
        clearTimeout(timer);
        resolve();
      };
      const timer = setTimeout(() => {
        this.#waiting.delete(begin);
        reject(new HttpError(503, `${this.count} other requests kept this node busy for too long`, 'BUSY'));
      }, this.waitMsMax).unref();
      this.#waiting.add(begin);
    });
  }
}
