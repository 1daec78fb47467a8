/**
 * Keeps the objects of a call in V8's young generation.
 *
 * V8 *pretenures* an object or array literal if most of its objects once survive a scavenge. In a busy app that has
 * just started, all that waits for a round trip does. The literal then allocates in the old generation for good, and
 * whatever its objects point to survives until a major GC: keys, loaders, promises and values. That made the scavenges
 * of a busy Express app half again as long. So on hot paths, such objects come from a class, or from this file.
 */

const NONE: readonly never[] = [];

export const youngList = <T>(): T[] => NONE.slice();

/** An array with so many holes. V8 pretenures `new Array` too, but not this call. */
export const youngArray = <T>(length: number): T[] => Array(length);
