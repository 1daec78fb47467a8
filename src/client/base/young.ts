/**
 * Keeps the objects of a call in V8's young generation.
 *
 * V8 *pretenures* an object or array literal if most of its objects once survive a scavenge. In a busy app that has
 * just started, all that waits for a round trip does. The literal then allocates in the old generation for good, and
 * whatever its objects point to survives until a major GC: keys, loaders, promises and values. That made the scavenges
 * of a busy Express app half again as long. So on hot paths, such objects come from a class, or from `youngList`.
 */

const NONE: readonly never[] = [];

export const youngList = <T>(): T[] => NONE.slice();
