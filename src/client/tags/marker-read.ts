/** The read of a tag's marker, which refills it if it is missing, and the verdict of such reads on a value. */

import { type Marker, markerOf } from './markers.js';
import { NEVER } from './options.js';
import type { Refill } from './refill.js';

export type Verdict = 'fresh' | 'stale' | 'dead';

/** Its promises never reject, since a call that misses does not wait for them. */
export class MarkerRead {
  marker: Marker | undefined;
  error: unknown;
  refill: Refill | undefined;
  /** The marker is set in the first microtask after its response, so a value that came with it need not wait. */
  readonly responded: Promise<void>;
  #refilled: Promise<void> | undefined;

  constructor(text: Promise<unknown>, beginRefill: () => Refill) {
    const fail = (error: unknown): void => {
      this.error = error;
    };
    this.responded = text.then((found) => {
      this.marker = markerOf(found);
      if (this.marker !== undefined) return;
      this.refill = beginRefill();
      this.#refilled = this.refill.marker.then((marker) => {
        this.marker = marker;
      }, fail);
    }, fail);
  }

  /** Resolves when `marker` or `error` is set. */
  ended(): Promise<void> {
    return this.responded.then(() => this.#refilled);
  }
}

export type TagRead = Pick<MarkerRead, keyof MarkerRead>;

const DONE = Promise.resolve();

/** A marker that needs no read. */
export const knownMarker = (marker: Marker): TagRead => ({
  marker,
  error: undefined,
  refill: undefined,
  responded: DONE,
  ended: () => DONE,
});

/** Hot path: no promise if the markers have arrived. Rejects if a marker cannot be read. */
export function judge(moment: string, reads: readonly TagRead[]): Verdict | Promise<Verdict> {
  const verdict = verdictSoFar(moment, reads);
  if (verdict !== undefined) return verdict;
  // With several nodes a marker often comes a moment after its value.
  const open = reads.find(({ marker }) => marker === undefined) as TagRead;
  return open.responded.then(() => verdictSoFar(moment, reads) ?? judgeLater(moment, reads));
}

function verdictSoFar(moment: string, reads: readonly TagRead[]): Verdict | undefined {
  let isOpen = false;
  let isStale = false;
  for (const { marker, refill } of reads) {
    if ((marker?.dead ?? refill?.deadBefore ?? NEVER) > moment) return 'dead';
    if (marker === undefined) isOpen = true;
    else if (marker.stale !== NEVER && marker.stale > moment) isStale = true;
  }
  if (isOpen) return undefined;
  return isStale ? 'stale' : 'fresh';
}

/** The round trips of a read. After any of them a value may be known to be dead. */
const STEPS: readonly ((read: TagRead) => Promise<unknown> | undefined)[] = [
  (read) => read.responded,
  (read) => read.refill?.probed,
  (read) => read.ended(),
];

async function judgeLater(moment: string, reads: readonly TagRead[]): Promise<Verdict> {
  for (const step of STEPS) {
    for (const read of reads) if (read.marker === undefined) await step(read);
    const verdict = verdictSoFar(moment, reads);
    if (verdict !== undefined) return verdict;
  }
  throw reads.findLast((read) => read.marker === undefined)?.error;
}
