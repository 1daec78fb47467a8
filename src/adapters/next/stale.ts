/** Makes Next take an entry for stale. It tells that by age alone, and by the tags that this process invalidated. */

import { now } from '../../next-journal/ledger.js';
import type { FunctionEntry, ReadContext, ResponseEntry } from './contract.js';

/** The lifetime that Next sends for a page that has none. */
const YEAR_SECONDS = 31_536_000;
/** An aged page must not expire before Next has looked at it. */
const SLACK_SECONDS = 10;

/** Ages the page by its lifetime, which keeps its Cache-Control. A lastModified of -1 would make the visitor wait. */
export function stalePage(entry: ResponseEntry): ResponseEntry {
  const { revalidate: given, expire = Infinity } = entry.cacheControl ?? {};
  const lifetime = given || YEAR_SECONDS;
  const revalidate = lifetime + SLACK_SECONDS <= expire ? lifetime : 1;
  const lastModified = Math.min(entry.lastModified, now() - revalidate * 1_000 - 2);
  return { ...entry, lastModified, cacheControl: { ...entry.cacheControl, revalidate } };
}

/**
 * A page that is being rendered may join another request's read, and then takes the result and its lifetime unchecked.
 * With the shortest lifetime such a page is soon rendered again. Next's own -1 would make it respond with 500.
 */
export function staleFunction(entry: FunctionEntry): FunctionEntry {
  return { ...entry, revalidate: Math.min(entry.revalidate, 1), timestamp: Math.min(entry.timestamp, now() - 1_001) };
}

/**
 * Next drops a fetch that is older than this process's last `revalidatePath` or `updateTag` for it, so the entry keeps
 * its age. The read's lifetime is shortened instead, until Next has compared the two.
 */
export function staleFetch(entry: ResponseEntry, context: ReadContext): ResponseEntry {
  const { revalidate } = context;
  context.revalidate = Number.NEGATIVE_INFINITY;
  process.nextTick(() => {
    context.revalidate = revalidate;
  });
  return entry;
}
