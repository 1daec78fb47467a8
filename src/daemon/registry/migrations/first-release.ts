/**
 * Migrates a registry of release ddd0d02. Two of its records differ from today's: `config` has other field names, and
 * `topology` has no slot table. Neither names the cluster. The epoch, the members and their numbers stay, and the slot
 * table is the one that the old nodes computed for themselves, so every key stays on the nodes that hold it.
 *
 * Each record is replaced by one compare-and-set, so any node can finish what another began, and several may work at
 * once. `config` goes first: it decides the cluster's id, and old nodes cannot start with it.
 */
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import {
  ConfigRecord,
  EpochRecord,
  foundingTopology,
  LAPSE_SLACK_MS,
  MemberRecord,
  RebalanceRecord,
  type RegistryRecord,
  TopologyRecord,
  topologyAfter,
} from '../../../cluster/index.js';
import { until } from '../../../system/until.js';
import { secretFingerprint } from '../../auth/secret.js';
import { type Config, ConfigError } from '../../config/config.js';
import { parseRegistryLocation } from '../../config/registry-location.js';
import { ignoreMissing } from '../directory/versions.js';
import type { Records } from './dry-run.js';

const POLL_MS = 100;
/** Cluster ids begin with the time of founding, which the old records do not have. */
const FOUNDED_AT = new Date(0).toISOString();

const OldConfig = z.strictObject({
  rf: z.int().min(1),
  onPartition: z.enum(['serve', 'fence']),
  leaseTtlMs: z.int().min(1),
  valueBytesMax: z.int().min(1),
  /** Empty when the cluster has no secret. */
  secretFingerprint: z.string(),
});
type OldConfig = z.infer<typeof OldConfig>;

const OldTopology = z.strictObject({ counter: z.int().min(1), current: EpochRecord });

/** The forms that each kind of permanent record may have. */
const KNOWN: Readonly<Record<string, z.ZodType>> = {
  config: z.union([ConfigRecord, OldConfig]),
  topology: z.union([TopologyRecord, OldTopology]),
  members: MemberRecord,
  rebalance: RebalanceRecord,
};

/** Whether release ddd0d02 founded the cluster with this id. */
export const isMigratedCluster = (cluster: string): boolean => cluster.startsWith(FOUNDED_AT);

/**
 * Does nothing to a registry that is empty or has today's records.
 * @throws ConfigError while old nodes run, or when a record has an unknown form; nothing is written then
 */
export async function migrateRegistry(registry: Records, config: Pick<Config, 'registry' | 'leaseTtl'>) {
  for (let step = await nextStep(registry); step !== undefined; step = await nextStep(registry)) {
    const { record, oldConfig, cluster } = step;
    await refuseUnknownRecords(registry);
    await refuseOldNodes(registry, oldConfig?.leaseTtlMs ?? config.leaseTtl);
    const value = oldConfig
      ? await configFrom(oldConfig, cluster, config.registry)
      : topologyAfterOld(OldTopology.parse(record.value).current, cluster);
    await registry.put(record.key, value, record.revision);
  }
}

interface Step {
  readonly record: RegistryRecord;
  /** Undefined: the record is the topology. */
  readonly oldConfig?: OldConfig;
  readonly cluster: string;
}

/** The first record that has the old form. */
async function nextStep(registry: Records): Promise<Step | undefined> {
  const [config, topology] = await Promise.all([registry.get('config'), registry.get('topology')]);
  const named = ConfigRecord.safeParse(config?.value).data ?? TopologyRecord.safeParse(topology?.value).data;
  const cluster = named?.cluster ?? `${FOUNDED_AT} ${randomBytes(4).toString('hex')}`;
  const oldConfig = OldConfig.safeParse(config?.value).data;
  if (config && oldConfig) return { record: config, oldConfig, cluster };
  return topology && OldTopology.safeParse(topology.value).success ? { record: topology, cluster } : undefined;
}

async function refuseUnknownRecords(registry: Records): Promise<void> {
  for (const { key, value } of await registry.list('')) {
    if (KNOWN[key.split('/', 1)[0] as string]?.safeParse(value).success !== false) continue;
    throw new ConfigError(
      `the record ${key} in ${registry.location} is damaged or has an unknown format, so this registry of the ` +
        'first build of 0.1.0 cannot be migrated: restore it from a backup, or start with an empty registry',
    );
  }
}

/** Waits for as long as the lease of a killed node can last. */
async function refuseOldNodes(registry: Records, leaseTtl: number): Promise<void> {
  let names: string[] = [];
  const areStopped = async (): Promise<boolean> => {
    names = (await registry.list('alive/')).map(({ key }) => key.slice('alive/'.length));
    // Today's nodes take their names only after the migration.
    return names.length === 0 || (await nextStep(registry)) === undefined;
  };
  if (await until(areStopped, POLL_MS, leaseTtl + 2 * LAPSE_SLACK_MS)) return;
  throw new ConfigError(
    `nodes of the first build of 0.1.0 still run in ${registry.location} (${names.sort().join(', ')}): ` +
      'stop all of them, then start this version, which migrates the registry',
  );
}

/** Without `--secret-file`, the old nodes kept their secret in a file in the registry's folder. */
async function configFrom(old: OldConfig, cluster: string, registry: string): Promise<ConfigRecord> {
  const location = parseRegistryLocation(registry);
  const file = location.kind === 'directory' ? join(location.path, '.secret') : undefined;
  const secret = file && (await readFile(file, 'utf8').catch(ignoreMissing))?.trim();
  return {
    cluster,
    rf: old.rf,
    onPartition: old.onPartition,
    leaseTtl: old.leaseTtlMs,
    maxValue: old.valueBytesMax,
    secretFingerprint: old.secretFingerprint || secretFingerprint(''),
    ...(secret !== undefined && secretFingerprint(secret) === old.secretFingerprint && { secret }),
  };
}

const topologyAfterOld = (epoch: EpochRecord, cluster: string): TopologyRecord =>
  topologyAfter(foundingTopology(epoch.base, { cluster }), epoch);
