/** Hits and misses as `henge usage` reports them, in a form that tests can compare with an app's own count. */
import type { Henge, MissCause } from '../../src/index.js';
import type { ReadMissCause } from '../../src/protocol/index.js';
import { readUsage } from '../../src/usage/gather.js';

/** Outcomes that never happened are left out. */
export type Counts = Partial<Record<'hits' | ReadMissCause, number>>;

export async function countsOf(cluster: Henge, prefix: string): Promise<Counts> {
  const { hits, misses } = (await readUsage(cluster, { prefix })).total;
  return Object.fromEntries(Object.entries({ hits, ...misses }).filter(([, count]) => count > 0));
}

/** The app's own count: it notes how each lookup ended. */
export class Tally {
  readonly counts: Counts = {};

  /** `cause` is the reason that the test has arranged, in case the lookup missed. */
  note(isHit: boolean, cause: MissCause = 'absent'): void {
    const outcome = isHit ? 'hits' : cause;
    this.counts[outcome] = (this.counts[outcome] ?? 0) + 1;
  }
}
