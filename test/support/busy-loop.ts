/** Makes this process look busy, without using a processor. */

export const block = (ms: number): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

interface SlowIterations extends Disposable {
  /** Number of event-loop iterations that have ended after this time of `performance.now`. */
  countSince(atMs: number): number;
}

/** Blocks every iteration of the event loop, until it is disposed of. */
export function slowIterations(ms: number): SlowIterations {
  const ends: number[] = [];
  const work = (): void => {
    block(ms);
    ends.push(performance.now());
    next = setImmediate(work);
  };
  let next = setImmediate(work);
  return {
    countSince: (atMs) => ends.filter((end) => end > atMs).length,
    [Symbol.dispose]: () => clearImmediate(next),
  };
}
