/**
 * An invalidated value never comes back (docs/client/get-or-set.md#tags): a read that began after an acknowledged
 * invalidation returns no value of that tag that was loaded before the invalidation began. With `staleFor`, a read that
 * accepts stale values may return it until that time has passed.
 *
 * The check knows only what callers saw, and nothing of stamps or markers. The chaos tests use it too.
 */

export interface Invalidation {
  readonly tag: string;
  readonly beganMs: number;
  /** The moment of the acknowledgement. */
  readonly endedMs: number;
  /** 0 without `staleFor`. */
  readonly staleForMs: number;
}

/** A read that returned a value. */
export interface Hit {
  readonly key: string;
  /** The method and its options, for the report. */
  readonly call: string;
  /** The value's tags, and those that the reader named. */
  readonly tags: readonly string[];
  /** The moment at which the value was read from its origin. */
  readonly loadedMs: number;
  readonly beganMs: number;
  /** The call accepts stale values, and did not say that this one is fresh. */
  readonly mayBeStale: boolean;
}

export interface Revival<H extends Hit, I extends Invalidation> {
  readonly hit: H;
  readonly invalidation: I;
}

/**
 * Every pair of a hit and an invalidation that should have prevented it. `slackMs` is the error with which nodes agree
 * on an expiry.
 */
export function revivalsOf<H extends Hit, I extends Invalidation>(
  hits: readonly H[],
  invalidations: readonly I[],
  slackMs: number,
): Revival<H, I>[] {
  const byTag = new Map<string, I[]>(invalidations.map(({ tag }) => [tag, []]));
  for (const invalidation of invalidations) byTag.get(invalidation.tag)?.push(invalidation);
  return hits.flatMap((hit) =>
    hit.tags
      .flatMap((tag) => byTag.get(tag)?.filter((invalidation) => forbids(invalidation, hit, slackMs)) ?? [])
      .map((invalidation) => ({ hit, invalidation })),
  );
}

function forbids({ beganMs, endedMs, staleForMs }: Invalidation, hit: Hit, slackMs: number): boolean {
  const graceMs = hit.mayBeStale && staleForMs > 0 ? staleForMs + slackMs : 0;
  return hit.loadedMs < beganMs && endedMs + graceMs < hit.beganMs;
}

export function describeRevival(
  { hit, invalidation }: Revival<Hit, Invalidation>,
  time: (ms: number) => string,
): string {
  const { tag, beganMs, endedMs, staleForMs } = invalidation;
  const stale = staleForMs > 0 ? ` with staleFor ${staleForMs}` : '';
  return (
    `an invalidated value is back: ${hit.call} of ${hit.key} at ${time(hit.beganMs)} returned a value loaded at ` +
    `${time(hit.loadedMs)}, but ${tag} was invalidated${stale} from ${time(beganMs)} to ${time(endedMs)}`
  );
}
