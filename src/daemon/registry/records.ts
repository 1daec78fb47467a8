/** Reads and changes records in any kind of registry. */
import {
  type RecordKey,
  type Registry,
  type RegistryRecord,
  type Revision,
  TopologyRecord,
} from '../../cluster/index.js';
import { ConfigError } from '../config/config.js';

export type RecordStore = Pick<Registry, 'get' | 'put' | 'location'>;

/** Attempts at compare-and-set. Each failure means that another process succeeded. */
const PUT_ATTEMPTS_MAX = 20;
/** @throws ConfigError when this version cannot read the registry's topology */
export async function readTopology(
  registry: Registry,
): Promise<{ readonly revision: Revision; readonly value: TopologyRecord }> {
  const record = await registry.get('topology');
  const { data: value } = TopologyRecord.safeParse(record?.value);
  if (value !== undefined) return { revision: record?.revision ?? 0, value };
  throw new ConfigError(
    `the topology in ${registry.location} is damaged or has an unknown format, and stays as it is: ` +
      'restore it from a backup, or start with an empty registry',
  );
}

/**
 * The number of a record's next version. It is the time, because the registry may just have lost later versions than
 * the one it has, and other nodes put back the version with the highest number (cluster/control/restorer.ts).
 */
export const counterAfter = (counter = 0, wallMs = Date.now()): number => Math.max(counter + 1, wallMs);

/**
 * Changes a record by compare-and-set: `change` gets its value, and returns the next one, or undefined to leave it as
 * it is. Resolves to the version that was written, if any.
 */
export async function changeRecord(
  registry: RecordStore,
  key: RecordKey,
  change: (found: unknown) => unknown,
): Promise<RegistryRecord | undefined> {
  for (let attempt = 0; attempt < PUT_ATTEMPTS_MAX; attempt++) {
    const found = await registry.get(key);
    const value = change(found?.value);
    if (value === undefined) return undefined;
    const revision = await registry.put(key, value, found?.revision ?? 0);
    if (revision !== undefined) return { key, value, revision };
  }
  throw new Error(`${registry.location}: ${key} could not be written: other processes kept changing it`);
}
