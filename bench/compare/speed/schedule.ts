/** The sizes and durations of a match. Those of a full run fill about eight minutes with the four presets. */
import type { CompareContext } from '../part.js';

export interface Schedule {
  readonly keysMax: number;
  /** Clients of each product that enter the qualifying round. */
  readonly clientsMax: number;
  readonly warmupMs: number;
  /** Each loop of the qualifying round: two closed ones and an open one. */
  readonly qualifyingMs: number;
  readonly rounds: number;
  readonly closedMs: number;
  readonly openMs: number;
  /** Rates of the rising load, as shares of a side's highest rate. */
  readonly steps: readonly number[];
  readonly stepMs: number;
}

const FULL: Schedule = {
  keysMax: Number.POSITIVE_INFINITY,
  clientsMax: 3,
  warmupMs: 750,
  qualifyingMs: 300,
  rounds: 5,
  closedMs: 1_000,
  openMs: 500,
  steps: [0.1, 0.3, 0.5, 0.7, 0.9],
  stepMs: 250,
};

const QUICK: Schedule = {
  keysMax: 5_000,
  clientsMax: 2,
  warmupMs: 380,
  qualifyingMs: 120,
  rounds: 4,
  closedMs: 170,
  openMs: 150,
  steps: [0.2, 0.5, 0.8],
  stepMs: 100,
};

const TINY: Schedule = {
  keysMax: 200,
  clientsMax: 1,
  warmupMs: 30,
  qualifyingMs: 20,
  rounds: 3,
  closedMs: 20,
  openMs: 20,
  steps: [0.2, 0.5],
  stepMs: 20,
};

export function scheduleOf({ isTiny, isQuick }: Pick<CompareContext, 'isTiny' | 'isQuick'>): Schedule {
  if (isTiny) return TINY;
  return isQuick ? QUICK : FULL;
}

/** Starting a load process, and starting and filling a product's servers. */
const START_MS = { client: 450, product: 1_200 };

/** The expected time that a product with this many clients takes in a match. */
export function secondsOf(schedule: Schedule, clients: number): number {
  const { clientsMax, warmupMs, qualifyingMs, rounds, closedMs, openMs, steps, stepMs } = schedule;
  const qualifying = Math.min(clients, clientsMax) * (START_MS.client + warmupMs + 3 * qualifyingMs);
  return (START_MS.product + qualifying + closedMs + rounds * (closedMs + openMs) + steps.length * stepMs) / 1000;
}

/** A third of the slowest product's rate leaves it room for bursts. Steps of 1, 2 and 5 keep runs comparable. */
export function equalRate(slowestPerSecond: number): number {
  const third = Math.max(100, slowestPerSecond / 3);
  const power = 10 ** Math.floor(Math.log10(third));
  return power * ([5, 2].find((step) => step * power <= third) ?? 1);
}
