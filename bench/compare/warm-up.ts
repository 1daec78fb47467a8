/** Warms up by calls and not by time: V8 optimizes code after a number of runs, however long a machine needs. */

/** A side that fails or crawls must not use up the time of the rounds. */
const WARM_UP_MS_MAX = 30_000;

/**
 * Repeats each side's round until all have made this many calls. The sides take turns to the end: V8 shrinks the heap
 * of a process that is idle for some seconds, and a Next.js app that was warmed up first then ran a fifth slower.
 */
export async function warmUp(calls: number, ...rounds: (() => Promise<{ readonly calls: number }>)[]): Promise<void> {
  const untilMs = performance.now() + WARM_UP_MS_MAX * rounds.length;
  const sides = rounds.map((round) => ({ round, made: 0 }));
  while (sides.some(({ made }) => made < calls) && performance.now() < untilMs) {
    for (const side of sides) side.made += (await side.round()).calls;
  }
}
