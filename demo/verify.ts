/**
 * Reads everything back after the load, and compares it with what was written.
 *
 * Every acknowledged signature must be there, and right. A city may be missing, because getOrSet also returns values
 * that it could not store; but a city that is there must be right.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Henge } from '../src/index.js';
import { cityAt } from './origin.js';
import { cityKey, signatureKey, type Traffic } from './traffic.js';

/** Keys read by one getMany. */
const BATCH_KEYS = 500;

export interface Verdict {
  /** Values read and found right. */
  right: number;
  /** Acknowledged signatures that are not there. */
  lost: number;
  /** Values that differ from what was written. */
  wrong: number;
  /** Cities that are not in the cache. */
  absentCities: number;
}

export async function verify(cluster: Henge, { ledger, signatures, visited }: Traffic): Promise<Verdict> {
  const verdict: Verdict = { right: 0, lost: 0, wrong: 0, absentCities: 0 };
  const { lost, foreign } = await ledger.audit(async (number) => {
    const found = await cluster.get(signatureKey(number));
    if (found === undefined) return undefined;
    if (!isDeepStrictEqual(found, signatures[number])) return Number.NaN;
    verdict.right++;
    return ledger.historyOf(number).lastNumber;
  });
  verdict.lost += lost.length;
  verdict.wrong += foreign.length;
  const cities = [...visited];
  for (let first = 0; first < cities.length; first += BATCH_KEYS) {
    const batch = cities.slice(first, first + BATCH_KEYS);
    const found = await cluster.getMany(batch.map(cityKey));
    for (const [at, index] of batch.entries()) {
      if (found[at] === undefined) verdict.absentCities++;
      else if (isDeepStrictEqual(found[at], cityAt(index))) verdict.right++;
      else verdict.wrong++;
    }
  }
  return verdict;
}
