/**
 * What callers notice when workers are killed under load.
 *
 * Each lane owns one key and counts it up with set and get, and the key's history judges every get. `lost` counts those
 * that found too old a value, and `mismarked` those that found a write which was reported as not applied.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { KeyHistory } from '../../src/bench/ledger/index.js';
import { generate, inLanes } from '../../src/bench/load/index.js';
import { Henge, HengeError } from '../../src/index.js';
import { HENGE, type Servers, startServers } from '../compare/contenders/index.js';
import type { Context, Measurement } from '../suite.js';

/** Several clients, so that every worker has connections when it is killed. */
const CLIENTS = 4;
const LANES_PER_CLIENT = 16;
const SHAPE = { nodes: 1, copies: 1, memoryBytes: 256 * 2 ** 20 };
const TUNING = { henge: ['--workers=2'], isUnconfined: true };
const KILLS = 10;
const DEADLINE_MS = 1_000;
/** A call that takes this much longer than its deadline counts as hung. */
const HANG_MS = 5_000;
/** Time until a killed worker is replaced. Until then calls may wait, and fail at their deadline. */
const REPLACED_MS_MAX = 1_000;

interface Counts {
  operations: number;
  lost: number;
  mismarked: number;
  hung: number;
  outside: number;
  failed: number;
}

interface Lane {
  readonly client: Henge;
  readonly key: string;
  readonly history: KeyHistory;
}

export async function killFigures(context: Context): Promise<Measurement[]> {
  const server = await startServers(context, HENGE, SHAPE, TUNING);
  const counts: Counts = { operations: 0, lost: 0, mismarked: 0, hung: 0, outside: 0, failed: 0 };
  const run = new KilledRun(counts);
  const lanes: Lane[] = [];
  for (let index = 0; index < CLIENTS; index++) {
    const client = await Henge.connect({ seeds: server.seeds, deadlineMs: DEADLINE_MS });
    context.defer(() => client.close());
    for (let lane = 0; lane < LANES_PER_CLIENT; lane++)
      lanes.push({ client, key: `kill:${index}:${lane}`, history: new KeyHistory('register') });
  }
  await inLanes(lanes, lanes.length, (lane) => run.write(lane));
  const stop = new AbortController();
  await Promise.all([
    generate({
      operation: (_, lane) => run.step(lanes[lane] as Lane).then(() => 'written'),
      inFlight: lanes.length,
      durationMs: Number.POSITIVE_INFINITY,
      isStrict: true,
      signal: stop.signal,
    }),
    killWorkers(context, server, run).finally(() => stop.abort()),
  ]);
  await inLanes(lanes, lanes.length, (lane) => run.readBack(lane));
  return Object.entries(counts).map(([name, value]) => ({ id: `client.kill.${name}`, unit: 'calls', values: [value] }));
}

async function killWorkers(context: Context, server: Servers, run: KilledRun): Promise<void> {
  const pauseMs = context.isQuick ? 1_500 : 3_000;
  for (let kill = 0; kill < KILLS; kill++) {
    await sleep(pauseMs);
    // Kills the oldest worker. Existing connections do not move, so a new worker has few or none.
    const victim = server.pids()[1];
    if (victim === undefined) throw new Error('the daemon has no worker to kill: the last one was not replaced');
    run.killedAtMs = performance.now();
    process.kill(victim, 'SIGKILL');
    context.note(`killed worker ${victim} (${kill + 1} of ${KILLS}); ${run.counts.failed} calls failed so far`);
  }
  await sleep(pauseMs);
}

class KilledRun {
  killedAtMs = Number.NEGATIVE_INFINITY;

  constructor(readonly counts: Counts) {}

  async write({ client, key, history }: Lane): Promise<void> {
    const change = { kind: 'set', number: history.nextNumber() } as const;
    const outcome = await this.settle(() => client.set(key, String(change.number)));
    if (outcome.kind === 'done') history.acknowledged(change);
    else if (outcome.kind === 'hung' || outcome.maybeApplied) history.maybeApplied(change);
  }

  async step(lane: Lane): Promise<void> {
    await this.write(lane);
    await this.readBack(lane);
  }

  async readBack({ client, key, history }: Lane): Promise<void> {
    const found = await this.settle(() => client.get<string>(key));
    if (found.kind !== 'done') return;
    const judgement = history.judge(found.value === undefined ? undefined : Number(found.value));
    if (judgement !== 'right') this.counts[judgement === 'foreign' ? 'mismarked' : 'lost'] += 1;
  }

  private async settle<T>(call: () => Promise<T>): Promise<Outcome<T>> {
    const begunAtMs = performance.now();
    const outcome = await Promise.race([outcomeOf(call()), hang<T>()]);
    this.counts.operations += 1;
    if (outcome.kind === 'hung') this.counts.hung += 1;
    if (outcome.kind === 'failed') {
      this.counts.failed += 1;
      if (!this.isNearKill(begunAtMs)) this.counts.outside += 1;
    }
    return outcome;
  }

  /** Whether a kill explains a failed call: it was in flight at the kill, or began before the worker was replaced. */
  private isNearKill(begunAtMs: number): boolean {
    return begunAtMs < this.killedAtMs + REPLACED_MS_MAX && performance.now() > this.killedAtMs;
  }
}

type Outcome<T> =
  | { readonly kind: 'done'; readonly value: T }
  | { readonly kind: 'failed'; readonly maybeApplied: boolean }
  | { readonly kind: 'hung' };

function outcomeOf<T>(call: Promise<T>): Promise<Outcome<T>> {
  return call.then(
    (value) => ({ kind: 'done', value }),
    (error: unknown) => {
      if (!(error instanceof HengeError)) throw error;
      return { kind: 'failed', maybeApplied: error.maybeApplied };
    },
  );
}

async function hang<T>(): Promise<Outcome<T>> {
  await sleep(DEADLINE_MS + HANG_MS, undefined, { ref: false });
  return { kind: 'hung' };
}
