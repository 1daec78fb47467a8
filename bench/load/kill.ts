/**
 * What callers notice when workers are killed under load.
 *
 * Each lane owns one key and counts it up with set and get. It knows the last acknowledged number and the numbers that
 * may have been written since, so it can judge every get:
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { generate, inLanes } from '../../src/bench/load/index.js';
import { Henge, HengeError } from '../../src/index.js';
import type { Context, Measurement } from '../suite.js';
import { type start, start as startTarget } from '../targets/targets.js';

/** Several clients, so that every worker has connections when it is killed. */
const CLIENTS = 4;
const LANES_PER_CLIENT = 16;
const WORKERS = 2;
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
  readonly ledger: Ledger;
  /** The last number that was tried. */
  number: number;
}

type Server = Awaited<ReturnType<typeof start>>;

export async function killFigures(context: Context): Promise<Measurement[]> {
  const server = await startTarget(context, 'henge', { workers: WORKERS });
  const counts: Counts = { operations: 0, lost: 0, mismarked: 0, hung: 0, outside: 0, failed: 0 };
  const run = new KilledRun(counts);
  const lanes: Lane[] = [];
  for (let index = 0; index < CLIENTS; index++) {
    const client = await Henge.connect({ seeds: [`${server.host}:${server.port}`], deadlineMs: DEADLINE_MS });
    context.defer(() => client.close());
    for (let lane = 0; lane < LANES_PER_CLIENT; lane++)
      lanes.push({ client, key: `kill:${index}:${lane}`, ledger: new Ledger(), number: 0 });
  }
  await inLanes(lanes, lanes.length, (lane) => run.begin(lane));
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

async function killWorkers(context: Context, server: Server, run: KilledRun): Promise<void> {
  const pauseMs = context.isQuick ? 1_500 : 3_000;
  for (let kill = 0; kill < KILLS; kill++) {
    await sleep(pauseMs);
    // Kills the oldest worker. Existing connections do not move, so a new worker has few or none.
    const victim = server.children()[0];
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

  async begin({ client, key }: Lane): Promise<void> {
    await this.settle(() => client.set(key, '0'));
  }

  async step(lane: Lane): Promise<void> {
    const number = ++lane.number;
    lane.ledger.wrote(number, await this.settle(() => lane.client.set(lane.key, String(number))));
    await this.readBack(lane);
  }

  async readBack({ client, key, ledger }: Lane): Promise<void> {
    const found = await this.settle(() => client.get<string>(key));
    if (found.kind !== 'done') return;
    const verdict = ledger.judge(found.value === undefined ? undefined : Number(found.value));
    if (verdict !== 'right') this.counts[verdict] += 1;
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

/** The numbers that a lane may find in its key. */
class Ledger {
  private acknowledged = 0;
  /** Numbers written after the last acknowledged one, without an acknowledgement. */
  private readonly perhaps = new Set<number>();
  private readonly surelyNot = new Set<number>();

  wrote(number: number, outcome: Outcome<unknown>): void {
    if (outcome.kind === 'done') {
      this.acknowledged = number;
      this.perhaps.clear();
    } else if (outcome.kind === 'failed' && !outcome.maybeApplied) {
      this.surelyNot.add(number);
    } else {
      this.perhaps.add(number);
    }
  }

  judge(found: number | undefined): 'right' | 'lost' | 'mismarked' {
    if (found !== undefined && this.surelyNot.has(found)) return 'mismarked';
    return found === this.acknowledged || (found !== undefined && this.perhaps.has(found)) ? 'right' : 'lost';
  }
}
