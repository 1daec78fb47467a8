/**
 * Makes V8 optimize code later in the processes of a node.
 *
 * Much of a node's code first runs when the cluster changes: loops over 16,384 slots, a few times each, while requests
 * wait. V8 takes each such loop for hot code and compiles it on cores that also serve requests. When a node joined, a
 * worker spent 100 ms on compiling for 70 ms of work. Code that really is hot is still hot a second later.
 */
import { setFlagsFromString } from 'node:v8';

/** How much bytecode a function runs before V8 compiles it. */
const INTERRUPT_BUDGET = { usual: 66_000, late: 1_320_000 };

export const optimizeLater = (): void => setInterruptBudget(INTERRUPT_BUDGET.late);

/** Suspends optimizeLater(), for all threads of the process. */
export const optimizeAsUsual = (): void => setInterruptBudget(INTERRUPT_BUDGET.usual);

/**
 * Only V8 11, which Node 20 has, knows this flag. Node 22 and 24 have --invocation-count-for-turbofan and -osr instead.
 * Raising those twentyfold saved no measurable processor time in a start and a join, so they keep their defaults.
 */
function setInterruptBudget(bytes: number): void {
  if (process.versions.v8.startsWith('11.')) setFlagsFromString(`--interrupt-budget=${bytes}`);
}
