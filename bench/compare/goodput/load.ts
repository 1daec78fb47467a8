/**
 * An open load that rises in steps, in a process of its own. No step waits for the calls of the one before, so queues
 * stay as they would in an app. The harness keeps the deadline, in the same way for every client.
 */
import { randomBytes } from 'node:crypto';
import { type Driver, generate, inLanes } from '../../../src/bench/load/index.js';
import { DEADLINE_MS } from '../../load/available.js';
import { whenMain } from '../../load/child.js';
import { type Access, openDriver } from '../contenders/index.js';
import { type Master, watchLag } from './lag.js';
import { longestWaitMs, type Span, timelyPerSecond } from './spans.js';

/** Clients that do not know of each other. */
export const APPS = 3;
export const VALUE_BYTES = 10_000;
const FILL_IN_FLIGHT = 8;
const FILL_DEADLINE_MS = 10_000;
/** A timer starts the due calls, which takes less CPU than an exact alarm. */
const BATCH_MS = 4;

export type Kind = 'reads' | 'writes';

export interface Job {
  readonly kind: Kind;
  readonly access: Access;
  /** Absent for Henge. */
  readonly masters: readonly Master[] | undefined;
  readonly keys: number;
  /** Calls a second in each step. */
  readonly rates: readonly number[];
  /** The two parts of a step. */
  readonly settleMs: number;
  readonly countMs: number;
}

export interface Step {
  readonly timelyPerSecond: number;
  /** 0 for reads. */
  readonly lagMs: number;
}

const VALUE = randomBytes(VALUE_BYTES);
const keyAt = (index: number): string => `item:${index}`;

export async function fillKeys(access: Access, keys: number): Promise<void> {
  const driver = await openDriver({ ...access, options: { deadlineMs: FILL_DEADLINE_MS } }, 'bytes');
  const names = Array.from({ length: keys }, (_, index) => keyAt(index));
  await inLanes(names, FILL_IN_FLIGHT, (key) => driver.set(key, VALUE, 0)).finally(() => driver.close());
}

async function rise({ kind, access, masters, keys, rates, settleMs, countMs }: Job): Promise<Step[]> {
  const apps = await Promise.all(Array.from({ length: APPS }, () => openDriver(access, 'bytes')));
  const probes = kind === 'writes' ? await watchLag(access.seeds, masters) : [];
  const successes: Span[] = [];
  let calls = 0;
  const operation = async (dueAtMs: number) => {
    const [app, key] = [apps[calls % APPS] as Driver, keyAt(calls++ % keys)];
    if (kind === 'writes') await app.set(key, VALUE, 0);
    else if ((await app.get(key)) === undefined) return 'miss';
    successes.push({ fromMs: dueAtMs, toMs: performance.now() });
    return kind === 'writes' ? 'written' : 'hit';
  };
  const load = { operation, durationMs: settleMs + countMs, inFlight: Infinity, batchMs: BATCH_MS, drainMs: 0 };
  const steps: Step[] = [];
  for (const rate of rates) {
    const { beganAtMs } = await generate({ ...load, rate });
    const counted = { fromMs: beganAtMs + settleMs, toMs: beganAtMs + load.durationMs };
    steps.push({
      timelyPerSecond: timelyPerSecond(successes, counted, DEADLINE_MS),
      lagMs: longestWaitMs(probes, counted),
    });
  }
  return steps;
}

await whenMain(import.meta.url, async (job: Job) => process.send?.(await rise(job)));
