/**
 * Deletes a run's keys from a Redis by name. That needs no SCAN, and spares a large server a walk over all its keys.
 * If it is not known which keys were written, every name is deleted, or a server with fewer keys than that is scanned.
 */
import { inLanes } from '../../../bench/load/index.js';
import { digitsOf } from '../../../bench/workload/index.js';
import type { Access } from '../../import/address.js';
import type { Source } from '../../import/source.js';
import { type Job, WARM_UP, WARM_UP_KEYS } from '../job.js';
import type { Usage } from '../target.js';
import { keysIn, type Written } from '../written.js';
import { openRedis, type RedisRoute } from './client.js';

interface Server {
  readonly access: Access;
  readonly route: RedisRoute;
  readonly source: Source;
  readonly usage: Usage | undefined;
  readonly written: Written | undefined;
}

type Remove = (keys: Iterable<string>) => Promise<void>;

/** Keys of one SCAN, and deletes under way at once: about a millisecond of the server's time. */
const BATCH = 500;
/** A few keys that cannot be deleted must not keep the others. So many failures mean that the server is gone. */
const FAILURES_MAX = BATCH;

/** @throws the first failure */
export async function clearRedis(job: Job, server: Server): Promise<void> {
  const { access, route } = server;
  const driver = await openRedis(access, route, { format: 'text', deadlineMs: access.timeoutMs });
  const errors: unknown[] = [];
  const note = (error: unknown) => {
    if (errors.push(error) >= FAILURES_MAX) throw errors[0];
  };
  try {
    await removeAll(job, server, (keys) => inLanes(keys, BATCH, (key) => driver.delete(key).catch(note)));
  } finally {
    await driver.close();
  }
  if (errors.length > 0) throw errors[0];
}

async function removeAll(job: Job, server: Server, remove: Remove): Promise<void> {
  const { usage, written } = server;
  if (written !== undefined) return remove(keysIn(written));
  if (usage !== undefined && usage.items < job.keys && (await removeScanned(job, server, remove))) return;
  await remove(namesOf(job, job.prefix, job.keys));
  if (job.isTrace) await remove(namesOf(job, job.prefix + WARM_UP, WARM_UP_KEYS));
}

function* namesOf({ workload }: Job, prefix: string, keys: number): Iterable<string> {
  for (let number = 0; number < keys; number++) {
    yield prefix + digitsOf(number);
    if (workload.mix.increment) yield `${prefix}n${digitsOf(number)}`;
  }
}

/** False if SCAN is refused. */
async function removeScanned({ prefix, cleared }: Job, { source, access }: Server, remove: Remove): Promise<boolean> {
  const pattern = `${prefix.replaceAll(/[*?[\]\\]/g, '\\$&')}*`;
  for (const master of source.masters) {
    const connection = await master.connection(access.database);
    let cursor = '0';
    do {
      const page = await connection.callIfAllowed('scan', cursor, 'match', pattern, 'count', String(BATCH));
      if (page === undefined) return false;
      const [next, names] = page as [Buffer, Buffer[]];
      await remove(names.map(String).filter((name) => cleared.some((start) => name.startsWith(start))));
      cursor = String(next);
    } while (cursor !== '0');
  }
  return true;
}
