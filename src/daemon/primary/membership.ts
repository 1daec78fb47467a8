/**
 * A node's place in the cluster, from the registry's records: finds or founds the cluster, checks that this node agrees
 * with it, and says which memory the node has and where it can be reached.
 *
 * The record `topology` decides who founds: the node that writes its first version is the first member. Every
 * other node gets a number and announces itself; the coordinator then gives it slots (cluster/control/).
 *
 * An empty registry may have lost its records while the cluster still runs. Running nodes write them back as soon as
 * they notice (cluster/control/restorer.ts), so a node waits for that long before it founds a cluster.
 */
import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import {
  type BaseMember,
  ConfigRecord,
  foundingTopology,
  type LeadershipRecord,
  listedIn,
  MemberRecord,
  memberKey,
  participantsOf,
  RebalanceRecord,
  type RecordKey,
  type Registry,
  type RegistryRecord,
  TopologyRecord,
} from '../../cluster/index.js';
import { WEIGHT_MAX } from '../../ring/index.js';
import type { NativeArena } from '../../store/index.js';
import { freshSecret, type Secrets, secretFingerprint, secretsIn, secretsInFile } from '../auth/secret.js';
import { type Config, ConfigError, flagOf, type OptionName } from '../config/config.js';
import { reachableAddress } from '../config/machine.js';
import { formatHostPort, isWildcard } from '../config/units.js';
import { migrateRegistry } from '../migrations/registry.js';
import { parseRegistryLocation } from '../registry/location.js';
import { until } from '../system/until.js';
import { type Admission, admitSecrets } from './cluster-secret.js';
import { firstEpochOf } from './first-epoch.js';
import { admitLeaseTtl } from './lease-ttl.js';

/** Attempts at compare-and-set. Each failure means that another process succeeded. */
const PUT_ATTEMPTS_MAX = 20;
const FIRST_NUMBER = 1;
const NUMBER_MAX = 65_535;
/** The longest time running nodes take to restore lost records after noticing the loss. */
const RESTORE_MS_MAX = 500;
const RESTORED_POLL_MS = 50;

export interface Membership extends Admission {
  readonly self: BaseMember;
  /** The cluster's secret, by which nodes authenticate each other. */
  readonly secret: string;
  /** Accepted too, while the secret is being replaced. */
  readonly previousSecrets: readonly string[];
  /** The cluster's replication factor when this node found it. */
  readonly rf: number;
  readonly topology: { readonly revision: number; readonly value: TopologyRecord };
  /** The node's memory was in use at this moment of its own clock (MemberRecord); 0: it never had one. */
  readonly memoryUsedAtMs: number;
  /** The memory that the registry knows the node by; empty: it never had one. */
  readonly incarnation: string;
}

/** @throws ConfigError when the node's settings differ from the cluster's, or a record has a newer format */
export async function joinCluster(registry: Registry, config: Config): Promise<Membership> {
  // Finds a record of a newer format before this node writes anything.
  await registry.list('');
  await migrateRegistry(registry, config);
  if (!(await hasCluster(registry))) {
    const founder: BaseMember = { name: config.name, number: FIRST_NUMBER, zone: config.zone, weight: config.weight };
    await bootstrap(registry, [founder], firstEpochOf);
  }
  const topology = await readTopology(registry);
  const { secrets, rf } = await agreeOn(registry, config, topology.value);
  const [secret, ...previousSecrets] = secrets;
  const keys = { secret, previousSecrets, ...(await admitSecrets(registry, secrets, config.name)) };
  await admitLeaseTtl(registry, config, topology.value);
  const member = listedIn(topology.value.current).find(({ name }) => name === config.name);
  const number = member?.number ?? (await claimNumber(registry, config.name, topology.value));
  const { name, zone, weight } = config;
  const own = MemberRecord.safeParse((await registry.get(memberKey(name)))?.value).data;
  const { memoryUsedAtMs = 0, incarnation = '' } = own ?? {};
  return { self: { name, number, zone, weight }, ...keys, rf, topology, memoryUsedAtMs, incarnation };
}

/** Writes the first records of a cluster with these members, unless another node was first. */
export async function bootstrap(
  registry: Registry,
  base: readonly BaseMember[],
  epochOf: (cluster: string) => number = () => 1,
): Promise<void> {
  const cluster = newClusterId();
  const revision = await registry.put('topology', foundingTopology(base, { cluster, epoch: epochOf(cluster) }), 0);
  if (revision !== undefined) await registry.put('leadership', { isAuto: true } satisfies LeadershipRecord, 0);
}

/** Whether the registry has a cluster, also if running nodes restore it within their time. */
function hasCluster(registry: Registry): Promise<boolean> {
  const hasTopology = async () => (await registry.get('topology')) !== undefined;
  return until(hasTopology, RESTORED_POLL_MS, registry.noticeMsMax + RESTORE_MS_MAX);
}

/** Begins with the time, so that identifiers sort by the moment of founding. */
const newClusterId = (): string => `${new Date().toISOString()} ${randomBytes(4).toString('hex')}`;

/** Finds a number for a joining node. Versions of items contain it, so no other node may ever have used it. */
async function claimNumber(registry: Registry, name: string, topology: TopologyRecord): Promise<number> {
  const members = (await registry.list('members/')).flatMap(({ value }) => MemberRecord.safeParse(value).data ?? []);
  const others = [...listedIn(topology.current), ...members].filter((member) => member.name !== name);
  const taken = others.map(({ number }) => number);
  const known = members.find((member) => member.name === name)?.number;
  // After a loss of records, the registry may have given this node a number that another node uses.
  if (known !== undefined && !taken.includes(known)) return known;
  for (let number = Math.max(0, ...taken) + 1; number <= NUMBER_MAX; number++) {
    const mine = { name };
    if ((await registry.put(`numbers/${number}`, mine, 0)) !== undefined) return number;
    const found = await registry.get(`numbers/${number}`);
    if ((found?.value as { readonly name?: unknown } | undefined)?.name === name) return number;
  }
  throw new ConfigError(`the cluster in ${registry.location} has no number left for another node`);
}

/** @throws ConfigError when this version cannot read the registry's topology */
export async function readTopology(registry: Registry): Promise<Membership['topology']> {
  const record = await registry.get('topology');
  const { data: value } = TopologyRecord.safeParse(record?.value);
  if (value !== undefined) return { revision: record?.revision ?? 0, value };
  throw new ConfigError(
    `the topology in ${registry.location} is damaged or has an unknown format, and stays as it is: ` +
      'restore it from a backup, or start with an empty registry',
  );
}

/**
 * Records the node's secret, its memory if it never had one, and that the memory is in use. When the record names
 * another memory, the node restarted empty, and the coordinator decides what follows. Resolves to whether this is the
 * node's first memory.
 */
export async function claimMemory(
  registry: Registry,
  self: BaseMember,
  arena: NativeArena,
  secret?: MemberRecord['secret'],
): Promise<boolean> {
  const { incarnation } = arena;
  const memoryUsedAtMs = arena.usedAtMs();
  let isFirst = false;
  const { current } = (await readTopology(registry)).value;
  const isMember = participantsOf(current).some(({ name }) => name === self.name);
  await changeMember(registry, self, ({ secret: _, ...found }) => {
    isFirst = found.incarnation === '';
    // Starting a node that left, or was removed, means that it is to join again.
    const wanted = found.wanted === 'drain' && isMember ? 'drain' : 'in';
    const memory = { incarnation: isFirst ? incarnation : found.incarnation, memoryUsedAtMs };
    return { ...found, ...memory, wanted, ...(secret && { secret }) };
  });
  return isFirst;
}

/** Where others reach this node, which listens at these ports, and what the coordinator must know of its settings. */
export function whereaboutsOf(
  { listen, advertise, http, advertiseHttp, unix, arena, leaseTtl }: Config,
  ports: { readonly data: number; readonly http: number },
): Pick<MemberRecord, 'address' | 'unix' | 'http' | 'hasArena' | 'leaseTtl'> {
  const told = (host: string, port: number): string =>
    formatHostPort({ host: isWildcard(host) ? (reachableAddress() ?? host) : host, port });
  return {
    address: advertise ? formatHostPort(advertise) : told(listen.host, ports.data),
    unix,
    http: advertiseHttp ? formatHostPort(advertiseHttp) : told(http.host, ports.http),
    hasArena: arena !== undefined,
    leaseTtl,
  };
}

/**
 * Records an operator's wish: a member is to leave, or to stay after all, or gets another weight. That weight holds
 * until the member is started with a `--weight` of its own.
 * @throws ConfigError when there is no such member or weight, the member is away, or nobody could take its items
 */
export async function directMember(
  registry: Registry,
  name: string,
  wish: Partial<Pick<MemberRecord, 'wanted' | 'weight'>>,
): Promise<RegistryRecord | undefined> {
  const { wanted, weight = 1 } = wish;
  if (!(weight > 0 && weight <= WEIGHT_MAX)) {
    throw new ConfigError(`a weight is above 0 and at most ${WEIGHT_MAX}, not ${weight}`);
  }
  const { value } = await readTopology(registry);
  const { away, gone } = value.current;
  const member = participantsOf(value.current).find((one) => one.name === name);
  if (member === undefined) {
    throw new ConfigError(
      gone.includes(name) ? `${name} is dead, and no member any more` : `there is no member ${name}`,
    );
  }
  if (wanted !== 'in' && away.includes(name)) {
    throw new ConfigError(
      `${name} is away, and no data can move to or from it: if it is dead, use henge remove ${name}`,
    );
  }
  if (wanted === 'drain' && !(await isAnybodyElse(registry, value, name))) {
    throw new ConfigError(`${name} cannot leave: no other member is present that could take its items`);
  }
  return changeMember(registry, member, (found) => ({ ...found, ...wish }));
}

/** Records that this node is not a member. True: it was asked to leave. False: it was taken for dead, and rejoins. */
export async function leave(registry: Registry, self: BaseMember): Promise<boolean> {
  let wasAsked = false;
  await changeMember(registry, self, (found) => {
    wasAsked = found.wanted === 'drain';
    return { ...found, wanted: wasAsked ? 'gone' : 'in' };
  });
  return wasAsked;
}

/** Whether another member is reachable and stays. */
async function isAnybodyElse(registry: Registry, { current }: TopologyRecord, name: string): Promise<boolean> {
  for (const other of participantsOf(current)) {
    if (current.away.includes(other.name)) continue;
    const record = await registry.get(memberKey(other.name));
    if (other.name !== name && (record === undefined || MemberRecord.parse(record.value).wanted === 'in')) return true;
  }
  return false;
}

export function changeMember(
  registry: Registry,
  self: BaseMember,
  change: (found: MemberRecord) => MemberRecord,
): Promise<RegistryRecord | undefined> {
  return changeRecord(registry, memberKey(self.name), (found) => {
    const fresh = { ...self, address: '', wanted: 'in', incarnation: '' };
    const before = MemberRecord.parse(found ?? fresh);
    const { counter = 0 } = before;
    const after = MemberRecord.parse({ ...change(before), counter });
    const isSame = found !== undefined && isDeepStrictEqual(after, { ...before, counter });
    return isSame ? undefined : { ...after, counter: counterAfter(counter) };
  });
}

/**
 * The number of a record's next version. It is the time, because the registry may just have lost later versions than
 * the one it has, and other nodes put back the version with the highest number (cluster/control/restorer.ts).
 */
export const counterAfter = (counter = 0): number => Math.max(counter + 1, Date.now());

/**
 * Changes a record by compare-and-set: `change` gets its value, and returns the next one, or undefined to leave it as
 * it is. Resolves to the version that was written, if any.
 */
export async function changeRecord(
  registry: Registry,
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

/**
 * Writes the cluster's configuration, or compares this node's settings with it. Resolves to the node's secrets. They
 * come from a file; nodes whose registry is a folder share a machine and a user, so there the first node makes a
 * secret and keeps it in this record. A replication factor that an operator has set overrides `--rf`.
 */
async function agreeOn(
  registry: Registry,
  config: Config,
  { cluster, current }: TopologyRecord,
): Promise<{ readonly secrets: Secrets; readonly rf: number }> {
  const own = config.secretFile === undefined ? undefined : await secretsInFile(config.secretFile);
  if ((await registry.get('config')) === undefined) {
    const isKept = own === undefined && parseRegistryLocation(config.registry).kind === 'directory';
    const secret = isKept ? freshSecret() : (own?.[0] ?? '');
    const { onPartition, leaseTtl, maxValue } = config;
    const rf = current.rf ?? config.rf;
    const shared = { cluster, rf, onPartition, leaseTtl, maxValue, secretFingerprint: secretFingerprint(secret) };
    await registry.put('config', { ...shared, ...(isKept && { secret }) } satisfies ConfigRecord, 0);
  }
  const { data: found } = ConfigRecord.safeParse((await registry.get('config'))?.value);
  if (found === undefined) {
    throw new ConfigError(`the record config in ${registry.location} is damaged or has an unknown format`);
  }
  const refuse = (option: OptionName, difference: string): never => {
    const advice = option === 'rf' ? `. To change it, start with --rf ${found.rf} and run: henge rf ${config.rf}` : '';
    throw new ConfigError(
      `${flagOf(option)} ${difference} the cluster in ${registry.location}; all nodes must agree${advice}`,
    );
  };
  const wanted = RebalanceRecord.safeParse((await registry.get('rebalance'))?.value).data?.rf;
  const wasChanged = (current.rf ?? wanted) !== undefined;
  for (const option of wasChanged ? (['onPartition'] as const) : (['rf', 'onPartition'] as const)) {
    if (found[option] !== config[option]) refuse(option, `is ${config[option]} here but ${found[option]} in`);
  }
  return { secrets: own ?? secretsIn(found.secret ?? ''), rf: current.rf ?? found.rf };
}
