/**
 * Turns a node's intervals between uses (native/store/usage/reuse.h) into the misses of a memory of any size.
 *
 * Keeping a class of items through one more age brings some hits, and has a cost in bytes times operations. A memory
 * is a budget for that cost. LRU spends it on all classes alike, age by age. Eviction by hit density (LHD, Beckmann and
 * others, NSDI 2018) spends it where it brings most. A real node lies between the two.
 */

/** The layout of ReuseCounts, in doubles. */
const [HEAD, CLASSES, AGES, CELL] = [4, 32, 80, 3];
/**
 * The weight of LRU. A node has to learn the densities, spares young items, and evicts by regions. Fitting the weight
 * to each node's misses predicts no better.
 */
const BY_AGE_SHARE = 0.25;

interface Step {
  hits: number;
  cost: number;
}

export class ReuseModel {
  /** Reads that the node has missed, and a memory without limit would have served. */
  readonly missed: number;
  /** Hits of items whose age is unknown, such as those that came with a join. */
  readonly inherited: number;
  readonly #byAge: Step[] = Array.from({ length: AGES - 1 }, () => ({ hits: 0, cost: 0 }));
  readonly #byDensity: Step[] = [];
  /** The memory that the items of each age take at one moment. */
  readonly #bytesByAge: readonly number[];

  /** `history`: all the operations that the node has followed, as a multiple of those in `reuse`. */
  constructor(reuse: string, history: number) {
    const numbers = new Float64Array(HEAD + CLASSES * AGES * CELL);
    Buffer.from(numbers.buffer).write(reuse, 'base64');
    const [clock = 0, missed = 0] = numbers;
    this.missed = Math.max(0, missed);
    this.inherited = Math.max(0, numbers[HEAD + (AGES - 1) * CELL] ?? 0);
    for (let kind = 0; kind < CLASSES; kind++) {
      const steps = stepsOf(numbers.subarray(HEAD + kind * AGES * CELL));
      steps.forEach((step, age) => void addTo(this.#byAge[age] as Step, step));
      this.#byDensity.push(...hullOf(steps));
    }
    this.#byDensity.sort((a, b) => b.hits * a.cost - a.hits * b.cost);
    // After a cold start, an age has existed only for a part of the time.
    const total = clock * history;
    this.#bytesByAge = this.#byAge.map(({ cost }, age) => {
      const middle = (startOf(age) + Math.min(total, startOf(age + 1))) / 2;
      return cost / Math.max(1, middle < total ? Math.min(clock, total - middle) : clock);
    });
  }

  /** The reads that would miss an evicted key. */
  missesWith(bytes: number): number {
    let [budget, left] = [0, bytes];
    for (let age = 0; age < this.#byAge.length && left > 0; age++) {
      const wanted = this.#bytesByAge[age] as number;
      budget += (this.#byAge[age] as Step).cost * Math.min(1, left / wanted);
      left -= wanted;
    }
    return BY_AGE_SHARE * hitsBeyond(this.#byAge, budget) + (1 - BY_AGE_SHARE) * hitsBeyond(this.#byDensity, budget);
  }
}

const startOf = (age: number): number => (age < 2 ? 2 * age : 2 ** (age >> 1) * (1 + (age % 2) / 2));

function addTo(sum: Step, { hits, cost }: Step): void {
  sum.hits += hits;
  sum.cost += cost;
}

/** One class, by age up to its oldest. A window is the difference of two sums, so a single cell may be negative. */
function stepsOf(cells: Float64Array): Step[] {
  const steps: Step[] = [];
  for (let age = AGES - 2, olderBytes = 0; age >= 0; age--) {
    const [at, start] = [age * CELL, startOf(age)];
    const bytes = cells[at + 1] as number;
    const cost = (cells[at + 2] as number) - bytes * start + olderBytes * (startOf(age + 1) - start);
    const hits = Math.max(0, cells[at] as number);
    if (steps.length === 0 && hits === 0 && bytes === 0 && cost === 0) continue;
    steps.push({ hits, cost: Math.max(hits, cost) });
    olderBytes += bytes;
  }
  return steps.reverse();
}

/** An item reaches an age only through those before it. So a step that pays better than the last one joins it. */
function hullOf(steps: readonly Step[]): Step[] {
  const hull: Step[] = [];
  for (const step of steps) {
    if (step.cost === 0) continue;
    const joined = { ...step };
    for (let last = hull.at(-1); last && last.hits * joined.cost <= joined.hits * last.cost; last = hull.at(-1)) {
      addTo(joined, last);
      hull.pop();
    }
    hull.push(joined);
  }
  return hull;
}

function hitsBeyond(steps: readonly Step[], budget: number): number {
  let [beyond, spent] = [0, 0];
  for (const { hits, cost } of steps) {
    spent += cost;
    if (spent > budget) beyond += hits * Math.min(1, (spent - budget) / cost);
  }
  return beyond;
}
