/**
 * Runs another region's invalidations here (docs/internals/replication.md, rule 61). They are local, so nothing is
 * passed on. Their order does not matter, and running one twice costs only a load.
 */
import { ackFlags } from '../client/calls/options.js';
import { Henge } from '../client/index.js';
import { clearWithChunks } from '../client/scan/clear.js';
import { RequestFlag } from '../protocol/index.js';
import type { Plan } from './plan.js';
import { isLocal, mayBeLocal } from './undeclared-local.js';
import { DEADLINE_MS, type Vault } from './vault.js';
import { allEnded, walkAll } from './walks.js';

/** Requests under way at once. */
const DELETES_MAX = 4_096;
const TAGS_MAX = 1_000;
const CLEARS_MAX = 32;

interface TagJob {
  readonly scope: string;
  readonly tags: string[];
  readonly staleMs: number;
}

/** Tells apps that keep their own record of invalidations. Each method calls `run`, which does the work. */
export interface Journals {
  invalidate(job: TagJob, run: () => Promise<void>): Promise<void>;
  /** The clear after a gap. */
  clear(prefixes: readonly Buffer[], run: () => Promise<void>): Promise<void>;
}

const NO_JOURNALS: Journals = { invalidate: (_, run) => run(), clear: (_, run) => run() };

/** After an error some of the plan may have run. */
export async function replay(vault: Vault, plan: Plan, journals = NO_JOURNALS): Promise<void> {
  const { ack } = vault;
  await inGroups([...plan.keys.values()], DELETES_MAX, (keys) => allEnded(keys.map((key) => remove(vault, key))));
  await allEnded(
    [...plan.tags.values()].map(({ scope, staleMs, tags }) =>
      inGroups([...tags], TAGS_MAX, (some) => {
        const job = { scope, staleMs, tags: some };
        return journals.invalidate(job, () => invalidate(vault.cache, job));
      }),
    ),
  );
  const clearAll = (): Promise<void> =>
    inGroups([...plan.clears.values()], CLEARS_MAX, (some) => allEnded(some.map((one) => clear(vault, one))));
  await (plan.gap === undefined ? clearAll() : journals.clear([...plan.appClears.values()], clearAll));
  const wasSpared = (key: Buffer): boolean => mayBeLocal(key) && !plan.isLocal(key);
  for (const prefix of plan.appClears.values()) {
    await walkAll(vault.cache, prefix, (keys) => allEnded(keys.filter(wasSpared).map((key) => remove(vault, key))));
  }
  // Members came back meanwhile, and may take over from a leader that alone has the changes.
  if (ack === 'one' && vault.ack === 'quorum') await replay(vault, plan, journals);
}

async function inGroups<T>(items: readonly T[], size: number, run: (group: T[]) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < items.length; at += size) await run(items.slice(at, at + size));
}

/** A missing key is deleted too, which ends the loads that are under way. */
function remove({ cache, ack }: Vault, key: Buffer): Promise<unknown> {
  const run = (): Promise<unknown> => cache.delete(key, { ack, local: true, deadlineMs: DEADLINE_MS });
  return mayBeLocal(key) ? isLocal(cache, key).then((isSpared) => isSpared || run()) : run();
}

function invalidate(cache: Henge, job: TagJob): Promise<void> {
  const deadlineAt = Henge.fleetOf(cache).now + 2 * DEADLINE_MS;
  return Henge.tagsOf(cache).invalidate({ ...job, isLocal: true }, () => deadlineAt);
}

function clear({ cache, ack }: Vault, prefix: Buffer): Promise<unknown> {
  const flags = ackFlags(ack, 0) | RequestFlag.LOCAL | RequestFlag.REPLAYED;
  return clearWithChunks(Henge.fleetOf(cache), { prefix, deadlineMs: DEADLINE_MS, signal: undefined, ackFlags: flags });
}
