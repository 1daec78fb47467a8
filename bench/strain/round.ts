/** One closed loop in a fresh process: `node round.js JOB`, with the job and the result in JSON. */
import { inLanes, type LoadResult, type Outcome, runOperation } from '../../src/bench/load/index.js';
import { runScript, whenMain } from '../load/child.js';
import { CLIENTS, type Client, type ClientName } from './clients.js';

/** `scattered` reads random keys, `tagged` the keys of one hash tag. `one` and `all` are writes at these levels. */
export type Task = 'scattered' | 'tagged' | 'one' | 'all';

interface Job {
  readonly client: ClientName;
  readonly seeds: readonly string[];
  readonly task: Task;
  readonly durationMs: number;
}

const KEYS_PER_READ = 100;
const GROUPS = 100;
const IN_FLIGHT: Readonly<Record<Task, number>> = { scattered: 8, tagged: 8, one: 64, all: 64 };
const VALUE = 'v'.repeat(100);

export async function runJob(job: Job): Promise<LoadResult> {
  const result = await runScript<LoadResult>('strain/round', job);
  if (result.failed + result.misses === 0) return result;
  throw new Error(`${job.client} missed ${result.misses} keys, and failed with ${JSON.stringify(result.failures)}`);
}

/** The keys of a task, in groups of one read. */
function groupsOf(task: Task): string[][] {
  const nameOf = (group: number) => (task === 'tagged' ? `{user:${group}}` : `user:${group}`);
  return Array.from({ length: GROUPS }, (_, group) =>
    Array.from({ length: KEYS_PER_READ }, (_, item) => `${nameOf(group)}:item:${item}`),
  );
}

/** Keys come in turn, so no two calls in flight have the same key: Henge's client would let them share a request. */
async function operationOf(client: Client, task: Task): Promise<() => Promise<Outcome>> {
  const groups = groupsOf(task);
  const keys = groups.flat();
  let turn = 0;
  if (task === 'one' || task === 'all') {
    const set = task === 'one' ? client.set : client.setBoth;
    if (set === undefined) throw new Error('this client cannot wait for a replica');
    return () => set(keys[turn++ % keys.length] as string, VALUE).then(() => 'written');
  }
  await inLanes(keys, 256, async (key) => void (await client.set(key, VALUE)));
  return async () => {
    const values = await client.getMany(groups[turn++ % GROUPS] as string[]);
    const hits = values.reduce((count: number, value) => count + Number(value === VALUE), 0);
    return { hits, misses: KEYS_PER_READ - hits };
  };
}

await whenMain(import.meta.url, async ({ client, seeds, task, durationMs }: Job) => {
  const operation = await operationOf(await CLIENTS[client](seeds), task);
  const result = await runOperation(operation, { durationMs, warmupMs: durationMs / 2, inFlight: IN_FLIGHT[task] });
  process.stdout.write(JSON.stringify(result), () => process.exit(0));
});
