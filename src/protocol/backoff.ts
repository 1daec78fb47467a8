/** Exponential backoff, for every retry of clients and nodes. Callers count the failures and bring the randomness. */

export interface Backoff {
  readonly firstMs: number;
  readonly msMax: number;
}

/** The pause that follows `earlierFailures` + 1 failures in a row. It doubles with each, up to the limit. */
export const backoffMs = (earlierFailures: number, { firstMs, msMax }: Backoff): number =>
  Math.min(firstMs * 2 ** earlierFailures, msMax);

/** Between half of the pause and all of it, so that callers that failed together do not return together. */
export const withJitter = (ms: number, random: () => number): number => ms / 2 + (random() * ms) / 2;
