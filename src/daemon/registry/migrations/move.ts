/**
 * Moves a stopped cluster to another registry. Its id, epoch, members and secret stay, so its arenas stay valid.
 *
 * Nodes must never be able to start in both registries. The record `config` decides that in each of them, and a mark
 * on it keeps nodes out (registry/moved.ts):
 *
 *   1. Mark the target. Nodes still start in the source.
 *   2. Mark the source, for good. Nodes start nowhere.
 *   3. Copy the records, and `config` last, without the mark. Nodes start in the target.
 *
 * Every write is a compare-and-set, and both marks have the move's id. So a move that is run again goes on where it was
 * interrupted, and the records of a marked source never reach a second target.
 */
import { randomUUID } from 'node:crypto';
import {
  ConfigRecord,
  type LeadershipRecord,
  MemberRecord,
  NO_LOSSES,
  NO_QUOTAS,
  participantsOf,
  type RebalanceRecord,
  type RecordKey,
  RegionsRecord,
  type RegistryRecord,
  type Revision,
  TopologyRecord,
} from '../../../cluster/index.js';
import { ConfigError } from '../../config/config.js';
import { type Move, MovedError, withMark } from '../moved.js';
import type { Records } from './dry-run.js';
import { migrateRegistry } from './first-release.js';
import { membersIn, refuseRunningNodes } from './stopped.js';

export interface MoveOrder {
  readonly source: Records;
  readonly target: Records;
  /** Called before anything is marked. It must see to it that the nodes will have the cluster's secret. */
  readonly secureSecret: (config: ConfigRecord) => Promise<void>;
  /** The target may hold another cluster, which is stopped. Its records are overwritten. */
  readonly mayReplace?: boolean | undefined;
  /** The source has moved before, to a registry that no longer exists. */
  readonly isTargetLost?: boolean | undefined;
  /** Other programs may listen at the members' addresses. */
  readonly ignoresPorts?: boolean | undefined;
}

export interface MovedCluster {
  readonly cluster: string;
  readonly epoch: number;
  readonly members: readonly MemberRecord[];
  /** An earlier run had finished the move. */
  readonly wasMoved: boolean;
}

interface Found<T> {
  readonly revision: Revision;
  /** Undefined: the record is missing, or has no known form. */
  readonly value: T | undefined;
  readonly move?: Move;
}

/** Only leases of the first release's nodes are judged by it, and only if their `config` is migrated already. */
const OLD_LEASE_TTL_MS = 3_000;

/** A registry cannot delete records. These values mean the same as none. */
const BLANKS = {
  rebalance: { isPaused: false } satisfies RebalanceRecord,
  leadership: { isAuto: false } satisfies LeadershipRecord,
  losses: NO_LOSSES,
  quotas: NO_QUOTAS,
};

/** @throws ConfigError when the move is refused; an error of a registry. Running it again is always safe */
export async function moveCluster(order: MoveOrder): Promise<MovedCluster> {
  const { source, target } = order;
  if (source.location === target.location) throw new ConfigError(`the cluster is in ${source.location} already`);
  const [from, to] = [await readSource(source), await read(target, 'config', ConfigRecord)];
  const config = from.value;
  const isSameCluster = to.value?.cluster === config.cluster;
  if (from.move !== undefined && isSameCluster && to.move === undefined) {
    await order.secureSecret(config);
    return { ...(await describe(target)), wasMoved: true };
  }
  const isResumed = from.move !== undefined && to.move?.side === 'target' && to.move.id === from.move.id;
  if (from.move !== undefined && !isResumed && !order.isTargetLost) {
    throw new ConfigError(
      `the cluster in ${source.location} has moved to ${from.move.other}: move it from there, ` +
        'or add --target-lost if that registry has lost its records for good',
    );
  }
  await refuseRunningNodes(source, order);
  if (!isResumed) await refuseOccupied(order, to, isSameCluster);
  await order.secureSecret(config);

  const id = isSameCluster && to.move?.side === 'target' ? to.move.id : randomUUID();
  const arriving = configFor(target, config, isSameCluster ? to.value : undefined);
  const targetMark = withMark('config', arriving, { id, side: 'target', other: source.location });
  const reserved = isResumed ? to.revision : await write(target, 'config', targetMark, to.revision);
  const move: Move = { id, side: 'source', other: target.location };
  if (!isResumed) await write(source, 'config', withMark('config', config, move), from.revision);
  const topology = await markTopology(source, move);
  // A node may have started since the first check. It cannot get far, but it may still write its own record.
  await refuseRunningNodes(source, { ignoresPorts: true });
  await copy([...(await recordsToCopy(source, target)), ['topology', topology]], target, reserved);
  await write(target, 'config', arriving, reserved);
  return { ...(await describe(target)), wasMoved: false };
}

async function readSource(source: Records): Promise<Found<ConfigRecord> & { readonly value: ConfigRecord }> {
  const { location } = source;
  const { move } = await read(source, 'config', ConfigRecord);
  if (move?.side === 'target') {
    throw new ConfigError(
      `a move to ${location} is unfinished: first run henge registry move ${move.other} ${location}`,
    );
  }
  if (move === undefined) await migrateRegistry(source, { registry: location, leaseTtl: OLD_LEASE_TTL_MS });
  const config = await read(source, 'config', ConfigRecord);
  const topology = await read(source, 'topology', TopologyRecord);
  if (config.value !== undefined && topology.value !== undefined) return { ...config, value: config.value };
  const isEmpty = config.revision === 0 && topology.revision === 0;
  throw new ConfigError(isEmpty ? `there is no cluster in ${location}` : `the records in ${location} are damaged`);
}

/** A target is free if it is empty, or has marked records of this cluster: from an earlier stay or attempt. */
async function refuseOccupied(order: MoveOrder, config: Found<ConfigRecord>, isSameCluster: boolean): Promise<void> {
  const { source, target } = order;
  if (isSameCluster && config.move === undefined) {
    throw new ConfigError(`${target.location} has the cluster of ${source.location} already, and may be the newer one`);
  }
  const isEmpty = config.revision === 0 && (await read(target, 'topology', TopologyRecord)).revision === 0;
  if (!isEmpty && !isSameCluster && !order.mayReplace) {
    const names = (await membersIn(target)).map(({ name }) => name).join(', ');
    throw new ConfigError(
      `${target.location} holds another cluster${names && ` (${names})`}: choose an empty registry, ` +
        'or stop that cluster and add --replace to give it up',
    );
  }
  await refuseRunningNodes(target, { ignoresPorts: isSameCluster || order.ignoresPorts });
}

/** Only a folder may keep the secret. One that the cluster returns to still has it. */
function configFor(target: Records, { secret, ...config }: ConfigRecord, earlier?: ConfigRecord): ConfigRecord {
  const kept = secret ?? (earlier?.secretFingerprint === config.secretFingerprint ? earlier.secret : undefined);
  return kept !== undefined && target.location.startsWith('dir:') ? { ...config, secret: kept } : config;
}

/** A node that was cut off from the source, and still runs, cannot publish an epoch there afterwards. */
async function markTopology(source: Records, move: Move): Promise<TopologyRecord> {
  const { value, revision, move: found } = await read(source, 'topology', TopologyRecord);
  if (value === undefined) throw new ConfigError(`the topology in ${source.location} is damaged`);
  if (found?.id !== move.id) await write(source, 'topology', withMark('topology', value, move), revision);
  return value;
}

/** The source's records except `config` and `topology`, and blanks for those that only the target has. */
async function recordsToCopy(source: Records, target: Records): Promise<Map<RecordKey, unknown>> {
  const records = new Map<RecordKey, unknown>();
  for (const member of await membersIn(target)) {
    records.set(`members/${member.name}`, { ...member, wanted: 'gone', incarnation: '', memoryUsedAtMs: 0 });
  }
  for (const key of ['rebalance', 'leadership', 'losses', 'quotas'] as const) {
    const value = (await source.get(key))?.value ?? ((await target.get(key)) && BLANKS[key]);
    if (value !== undefined) records.set(key, value);
  }
  const left = RegionsRecord.safeParse((await target.get('regions'))?.value).data;
  const regions = (await source.get('regions'))?.value ?? (left && { ...left, links: [], followers: [] });
  if (regions !== undefined) records.set('regions', regions);
  for (const { key, value } of await source.list('members/')) records.set(key, value);
  // A folder does not list numbers. Above those of the members they are given consecutively.
  const highest = Math.max(0, ...(await membersIn(source)).map(({ number }) => number));
  for (let number = 1; ; number++) {
    const record = await source.get(`numbers/${number}`);
    if (record !== undefined) records.set(record.key, record.value);
    else if (number > Math.max(highest, 1)) return records;
  }
}

/** Each write is based on a version that was read while the target was marked, so it overwrites no node's. */
async function copy(records: readonly (readonly [RecordKey, unknown])[], target: Records, reserved: Revision) {
  const revisions = new Map<RecordKey, Revision>();
  for (const [key] of records) revisions.set(key, (await unmarked(target, key))?.record.revision ?? 0);
  if ((await unmarked(target, 'config'))?.record.revision !== reserved) throw changed(target, 'config');
  for (const [key, value] of records) await write(target, key, value, revisions.get(key) ?? 0);
}

async function describe(registry: Records): Promise<Omit<MovedCluster, 'wasMoved'>> {
  const { cluster, current } = TopologyRecord.parse((await registry.get('topology'))?.value);
  const records = await membersIn(registry);
  const members = participantsOf(current).map(
    (base) =>
      records.find(({ name }) => name === base.name) ??
      MemberRecord.parse({ ...base, address: '', wanted: 'in', incarnation: '' }),
  );
  return { cluster, epoch: current.epoch, members };
}

async function read<T>(
  registry: Records,
  key: RecordKey,
  schema: { safeParse(value: unknown): { readonly data?: T } },
): Promise<Found<T>> {
  const { record, move } = (await unmarked(registry, key)) ?? {};
  return { revision: record?.revision ?? 0, value: schema.safeParse(record?.value).data, ...(move && { move }) };
}

async function unmarked(
  registry: Records,
  key: RecordKey,
): Promise<{ readonly record: RegistryRecord; readonly move?: Move } | undefined> {
  try {
    const record = await registry.get(key);
    return record && { record };
  } catch (error) {
    if (error instanceof MovedError) return error;
    throw error;
  }
}

async function write(registry: Records, key: RecordKey, value: unknown, revision: Revision): Promise<Revision> {
  const written = await registry.put(key, value, revision);
  if (written === undefined) throw changed(registry, key);
  return written;
}

const changed = ({ location }: Records, key: RecordKey): ConfigError =>
  new ConfigError(`another process has changed ${key} in ${location}: stop all nodes, and run this command again`);
