/** The rate limit on wrong passwords. */
import { networkOf } from '../../formats/addresses.js';

/** Wrong passwords allowed in a minute from one network: for one user, and for all users together. */
const ATTEMPTS_MAX = { user: 10, address: 100 };
const MINUTE_MS = 60_000;
/** The number of addresses to remember. The oldest are forgotten first. */
const ADDRESSES_MAX = 10_000;

/** Counts wrong passwords by the networks that they come from. */
export class FailedLogins {
  readonly #counts = new Map<string, { count: number; readonly sinceMs: number }>();

  mayTry(address: string, user: string): boolean {
    const network = networkOf(address);
    return this.#count(`${network} ${user}`) < ATTEMPTS_MAX.user && this.#count(network) < ATTEMPTS_MAX.address;
  }

  failed(address: string, user: string): void {
    const network = networkOf(address);
    for (const key of [`${network} ${user}`, network]) {
      const found = this.#counts.get(key);
      if (found !== undefined && this.#count(key) > 0) found.count++;
      else this.#begin(key);
    }
  }

  #begin(key: string): void {
    this.#counts.delete(key);
    const [oldest] = this.#counts.keys();
    if (this.#counts.size >= ADDRESSES_MAX && oldest !== undefined) this.#counts.delete(oldest);
    this.#counts.set(key, { count: 1, sinceMs: performance.now() });
  }

  #count(key: string): number {
    const found = this.#counts.get(key);
    return found === undefined || performance.now() - found.sinceMs > MINUTE_MS ? 0 : found.count;
  }
}
