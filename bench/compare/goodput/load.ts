/**
 * An open load that rises in steps, in a process of its own. No step waits for the calls of the one before, so queues
 * stay as they would in an app. The harness keeps the deadline, in the same way for every client.
 */
import { randomBytes } from 'node:crypto';
import { type Driver, generate, inLanes } from '../../../src/bench/load/index.js';
import { DEADLINE_MS } from '../../load/available.js';
import { whenMain } from '../../load/child.js';
import { type Access, openDriver } from '../contenders/index.js';
import { type TaggedMaster, watchLag } from './lag.js';
import { longestWaitMs, type Span, timelyPerSecond } from './spans.js';

/** Clients that do not know of each other. */
export const APPS = 3;
const FILL_IN_FLIGHT = 8;
const FILL_DEADLINE_MS = 10_000;
/** Calls in flight in the closed load. They have the deadline of the fill, so that none fails. */
const CLOSED_IN_FLIGHT = 900;
/** A timer starts the due calls, which takes less CPU than an exact alarm. */
const BATCH_MS = 4;

export type Kind = 'reads' | 'writes';

export interface Job {
  readonly kind: Kind;
  readonly access: Access;
  /** Absent for Henge. */
  readonly masters: readonly TaggedMaster[] | undefined;
  readonly keys: number;
  readonly valueBytes: number;
  /** Calls a second. Absent: a closed load measures it, in a first and in a last step. */
  readonly capacity: number | undefined;
  /** The load of each further step, as a multiple of the capacity. */
  readonly multiples: readonly number[];
  /** The two parts of a step. */
  readonly settleMs: number;
  readonly countMs: number;
}

export interface Step {
  readonly timelyPerSecond: number;
  /** 0 for reads. */
  readonly lagMs: number;
}

const keyAt = (index: number): string => `item:${index}`;

export async function fillKeys(access: Access, { keys, valueBytes }: Pick<Job, 'keys' | 'valueBytes'>): Promise<void> {
  const value = randomBytes(valueBytes);
  const driver = await openDriver({ ...access, options: { deadlineMs: FILL_DEADLINE_MS } }, 'bytes');
  const names = Array.from({ length: keys }, (_, index) => keyAt(index));
  await inLanes(names, FILL_IN_FLIGHT, (key) => driver.set(key, value, 0)).finally(() => driver.close());
}

async function rise(job: Job): Promise<Step[]> {
  const { kind, access, masters, keys, multiples, settleMs, countMs } = job;
  const value = randomBytes(job.valueBytes);
  const open = (its: Access) => Promise.all(Array.from({ length: APPS }, () => openDriver(its, 'bytes')));
  const apps = await open(access);
  const patient =
    job.capacity === undefined ? await open({ ...access, options: { deadlineMs: FILL_DEADLINE_MS } }) : [];
  const probes = kind === 'writes' ? await watchLag(access.seeds, masters) : [];
  const successes: Span[] = [];
  let calls = 0;
  const operationOf = (drivers: readonly Driver[]) => async (dueAtMs: number) => {
    const [app, key] = [drivers[calls % APPS] as Driver, keyAt(calls++ % keys)];
    if (kind === 'writes') await app.set(key, value, 0);
    else if ((await app.get(key)) === undefined) return 'miss';
    successes.push({ fromMs: dueAtMs, toMs: performance.now() });
    return kind === 'writes' ? 'written' : 'hit';
  };
  const load = { durationMs: settleMs + countMs, batchMs: BATCH_MS };
  /** Without a rate the load is closed. */
  const step = async (rate?: number): Promise<Step> => {
    const { beganAtMs } = await generate(
      rate === undefined
        ? { ...load, operation: operationOf(patient), inFlight: CLOSED_IN_FLIGHT }
        : { ...load, operation: operationOf(apps), inFlight: Infinity, rate, drainMs: 0 },
    );
    const counted = { fromMs: beganAtMs + settleMs, toMs: beganAtMs + load.durationMs };
    const deadlineMs = rate === undefined ? Infinity : DEADLINE_MS;
    return { timelyPerSecond: timelyPerSecond(successes, counted, deadlineMs), lagMs: longestWaitMs(probes, counted) };
  };
  const steps = job.capacity === undefined ? [await step()] : [];
  const capacity = job.capacity ?? (steps[0] as Step).timelyPerSecond;
  for (const multiple of multiples) steps.push(await step(multiple * capacity));
  if (job.capacity === undefined) steps.push(await step());
  return steps;
}

await whenMain(import.meta.url, async (job: Job) => process.send?.(await rise(job)));
