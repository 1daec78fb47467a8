/** The sizes and durations of a match. Rounds are short, since a machine's speed drifts within seconds. */
import type { CompareContext } from '../part.js';
import type { RoundLimits } from '../race.js';

export interface Schedule {
  /** The planned time of a match, with the start of its servers. */
  readonly seconds: { readonly single: number; readonly replicated: number };
  readonly keysMax: number;
  /** Clients of each product that take part. */
  readonly clientsMax: number;
  /** A client warms up in rounds of `warmupMs`, until it has made `warmupCalls`. */
  readonly warmupCalls: number;
  readonly warmupMs: number;
  readonly rounds: RoundLimits;
  readonly closedMs: number;
  readonly openMs: number;
  /** Rates of the rising load, as shares of a side's highest rate. */
  readonly steps: readonly number[];
  readonly stepMs: number;
}

const FULL: Schedule = {
  seconds: { single: 60, replicated: 110 },
  keysMax: Number.POSITIVE_INFINITY,
  clientsMax: 3,
  warmupCalls: 15_000,
  warmupMs: 750,
  rounds: { min: 5, max: 100 },
  closedMs: 150,
  openMs: 200,
  steps: [0.1, 0.3, 0.5, 0.7, 0.9],
  stepMs: 250,
};

const QUICK: Schedule = {
  seconds: { single: 40, replicated: 60 },
  keysMax: 5_000,
  clientsMax: 2,
  warmupCalls: 15_000,
  warmupMs: 380,
  rounds: { min: 12, max: 60 },
  closedMs: 100,
  openMs: 120,
  steps: [0.2, 0.5, 0.8],
  stepMs: 100,
};

const TINY: Schedule = {
  seconds: { single: 3, replicated: 8 },
  keysMax: 200,
  clientsMax: 1,
  warmupCalls: 1,
  warmupMs: 30,
  rounds: { min: 3, max: 3 },
  closedMs: 20,
  openMs: 20,
  steps: [0.2, 0.5],
  stepMs: 20,
};

export function scheduleOf({ isTiny, isQuick }: Pick<CompareContext, 'isTiny' | 'isQuick'>): Schedule {
  if (isTiny) return TINY;
  return isQuick ? QUICK : FULL;
}

/** A third of the slowest product's rate leaves it room for bursts. Steps of 1, 2 and 5 keep runs comparable. */
export function equalRate(slowestPerSecond: number): number {
  const third = Math.max(100, slowestPerSecond / 3);
  const power = 10 ** Math.floor(Math.log10(third));
  return power * ([5, 2].find((step) => step * power <= third) ?? 1);
}
