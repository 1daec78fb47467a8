/** Turns a workload into an endless, seeded sequence of operations. Every key is the prefix and a number. */
import { keyDraw } from './distribution.js';
import { seededRandom } from './seeded-random.js';
import { valueMaker } from './values.js';
import { type Mix, OPERATION_KINDS, type Operation, type OperationKind, type Plan, type Workload } from './workload.js';

export interface PlanOptions {
  /** The same seed gives the same operations. */
  readonly seed: number;
  /** Starts every key. A colon is added unless it ends with one. */
  readonly prefix: string;
  /** Replaces the workload's number of keys. A trace's keys are folded into it if it is lower. */
  readonly keys?: number | undefined;
}

const NO_KEYS: string[] = [];

export function planOf(workload: Workload, options: PlanOptions): Plan {
  const { mix, batch, distribution, values, ttlMs } = workload;
  const keys = options.keys ?? workload.keys;
  const prefix = options.prefix.endsWith(':') ? options.prefix : `${options.prefix}:`;
  // A value cannot be incremented, so counters beside values have keys of their own.
  const counterPrefix = values.kind === 'counters' ? prefix : `${prefix}n`;
  const random = seededRandom(options.seed);
  const drawKey = keyDraw(distribution, keys, random);
  const drawKind = kindDraw(mix, random);
  const makeValue = valueMaker(values);

  const operationOf = (kind: OperationKind, number: number, draw: () => number): Operation => {
    const key = (kind === 'increment' ? counterPrefix : prefix) + digitsOf(number);
    return {
      kind,
      key,
      keys: kind === 'getMany' ? batchFrom(key) : NO_KEYS,
      value: kind === 'set' || kind === 'getOrSet' || kind === 'increment' ? valueFor(kind, number) : undefined,
      ttlMs: ttlMs.min === ttlMs.max ? ttlMs.min : ttlMs.min + Math.floor(draw() * (ttlMs.max - ttlMs.min + 1)),
    };
  };
  const valueFor = (kind: OperationKind, number: number) => (kind === 'increment' ? 1 : makeValue(number));

  /** Apps ask for each key once, and a client that drops repeats would gain from them. Takes the next free key. */
  const batchFrom = (first: string): string[] => {
    const names = new Set([first]);
    while (names.size < Math.min(batch, keys)) {
      const size = names.size;
      for (let number = drawKey(); names.size === size; number++) names.add(prefix + digitsOf(number % keys));
    }
    return [...names];
  };

  return {
    *fill() {
      if (distribution.kind === 'trace') return;
      // Its own generator: the calls after it are the same with and without a fill.
      const draw = seededRandom(options.seed);
      const kind = values.kind === 'counters' ? 'increment' : 'set';
      for (let number = 0; number < keys; number++) yield operationOf(kind, number, draw);
    },
    next: () => operationOf(drawKind(), drawKey(), random),
  };
}

const ZERO = 0x30;
const digitOf = (number: number, unit: number): number => ZERO + (((number / unit) | 0) % 10);

/** At least eight digits. Hot path: `String` and `padStart` would take 5 % of a small call. */
function digitsOf(number: number): string {
  if (number >= 1e8) return String(number);
  return String.fromCharCode(
    digitOf(number, 1e7),
    digitOf(number, 1e6),
    digitOf(number, 1e5),
    digitOf(number, 1e4),
    digitOf(number, 1e3),
    digitOf(number, 100),
    digitOf(number, 10),
    digitOf(number, 1),
  );
}

function kindDraw(mix: Mix, random: () => number): () => OperationKind {
  const kinds = OPERATION_KINDS.filter((kind) => mix[kind]);
  const shares = kinds.map((kind) => mix[kind] as number);
  return () => {
    let at = 0;
    for (let rest = random(); at < kinds.length - 1; at++) {
      rest -= shares[at] as number;
      if (rest < 0) break;
    }
    return kinds[at] as OperationKind;
  };
}
