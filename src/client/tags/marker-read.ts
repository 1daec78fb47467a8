/** The read of a tag's marker, which refills it if it is missing, and the verdict of such reads on a value. */

import type { Version } from '../../protocol/index.js';
import { BLANK, keepShape } from '../base/shapes.js';
import type { Tagging } from '../codec/envelope.js';
import { type Lease, tokenOf } from '../requests/cluster.js';
import { type Marker, markerOf } from './markers.js';
import { isRefusal, momentIn, type RefusedScopes } from './nesting.js';
import { NEVER } from './options.js';
import type { Refill } from './refill.js';

export type Verdict = 'fresh' | 'stale' | 'dead';

/** Its promises never reject, since a call that misses does not wait for them. */
export class MarkerRead {
  marker: Marker | undefined;
  error: unknown;
  /** The user may not read the scope's keys. */
  isRefused = false;
  refill: Refill | undefined;
  /** The marker is set in the first microtask after its response, so a value that came with it need not wait. */
  readonly responded: Promise<void>;
  #refilled: Promise<void> | undefined;

  /** `text` resolves to the fill lease of a missing marker, if the read could ask for one. */
  constructor(
    readonly scope: string,
    text: Promise<unknown>,
    beginRefill: (token: Version | undefined) => Refill,
    refused: RefusedScopes,
  ) {
    const fail = (error: unknown): void => {
      this.error = error;
      this.isRefused = this.refill === undefined && isRefusal(error);
      if (this.isRefused) refused.add(scope);
    };
    this.responded = text.then((found) => {
      this.marker = markerOf(found);
      if (this.marker !== undefined) return;
      this.refill = beginRefill(isLease(found) ? tokenOf(found) : undefined);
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

keepShape(new MarkerRead('', BLANK, BLANK, BLANK));

const isLease = (found: unknown): found is Lease => typeof found === 'object' && found !== null && 'isTaken' in found;

export type TagRead = Pick<MarkerRead, keyof MarkerRead>;

const DONE = Promise.resolve();

/** A marker that needs no read. */
export const knownMarker = (scope: string, marker: Marker): TagRead => ({
  scope,
  marker,
  error: undefined,
  isRefused: false,
  refill: undefined,
  responded: DONE,
  ended: () => DONE,
});

type Stamped = Pick<Tagging, 'scope' | 'moments'>;

/** Hot path: no promise if the markers have arrived. Rejects if a marker cannot be read. */
export function judge(value: Stamped, reads: readonly TagRead[]): Verdict | Promise<Verdict> {
  const verdict = verdictSoFar(value, reads);
  if (verdict !== undefined) return verdict;
  // With several nodes a marker often comes a moment after its value.
  const open = reads.find((read) => isAwaited(value, read)) as TagRead;
  return open.responded.then(() => verdictSoFar(value, reads) ?? judgeLater(value, reads));
}

/** The moment that the read's marker is compared with. Undefined if the marker does not count. */
const momentFor = (value: Stamped, { scope, isRefused }: TagRead): string | undefined =>
  isRefused && scope !== value.scope ? undefined : momentIn(value, scope);

const isAwaited = (value: Stamped, read: TagRead): boolean =>
  read.marker === undefined && momentFor(value, read) !== undefined;

function verdictSoFar(value: Stamped, reads: readonly TagRead[]): Verdict | undefined {
  let isOpen = false;
  let isStale = false;
  for (const read of reads) {
    const { marker, refill } = read;
    const moment = momentFor(value, read);
    if (moment === undefined) continue;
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
  (read) => read.refill && Promise.race([read.refill.probed, read.ended()]),
  (read) => read.ended(),
];

async function judgeLater(value: Stamped, reads: readonly TagRead[]): Promise<Verdict> {
  for (const step of STEPS) {
    for (const read of reads) if (isAwaited(value, read)) await step(read);
    const verdict = verdictSoFar(value, reads);
    if (verdict !== undefined) return verdict;
  }
  throw reads.findLast((read) => isAwaited(value, read))?.error;
}
