/** Failures that an adapter expects. Next.js loads this file in its edge runtime too, so it imports nothing. */

/** Undefined: the read has failed, as for a missing file or API. */
export function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** The work's failure matters only if it is awaited. */
export function droppable<T>(work: Promise<T>): Promise<T> {
  work.catch(() => {});
  return work;
}
