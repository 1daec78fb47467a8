/** Changes a member's record in the registry: its arena, its addresses, and its desired state. */

import { isDeepStrictEqual } from 'node:util';
import {
  type BaseMember,
  MemberRecord,
  memberKey,
  participantsOf,
  type Registry,
  type RegistryRecord,
  type TopologyRecord,
} from '../../cluster/index.js';
import { formatHostPort } from '../../formats/addresses.js';
import { WEIGHT_MAX } from '../../ring/index.js';
import type { NativeArena } from '../../store/index.js';
import { type Config, ConfigError } from '../config/config.js';
import { clusterPortAddressOf, type Ports, reachableAt } from '../config/ports.js';
import { changeRecord, counterAfter, readTopology } from '../registry/records.js';

/**
 * Records the node's secret and features, its memory if it never had one, and that the memory is in use. When the
 * record names another memory, the node restarted empty, and the coordinator decides what follows. Resolves to whether
 * this is the node's first memory.
 */
export async function claimMemory(
  registry: Registry,
  self: BaseMember,
  arena: NativeArena,
  { secret, features }: { readonly secret: MemberRecord['secret']; readonly features: readonly string[] },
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
    return { ...found, ...memory, wanted, features, ...(secret && { secret }) };
  });
  return isFirst;
}

/** Writes the fields that a node of 0.7.0 drops again, if one has rewritten the record, which is `known`. */
export async function restoreFields(
  registry: Registry,
  known: MemberRecord | undefined,
  fields: Pick<MemberRecord, 'features' | 'redisCluster'>,
): Promise<void> {
  if (known === undefined || known.features !== undefined) return;
  await changeRecord(registry, memberKey(known.name), (found) =>
    isDeepStrictEqual(MemberRecord.safeParse(found).data, known)
      ? { ...known, ...fields, counter: counterAfter(known.counter) }
      : undefined,
  );
}

/** Where others reach this node, which listens at these ports, and what the coordinator must know of its settings. */
export function whereaboutsOf(
  config: Config,
  ports: Ports & { readonly http: number },
): Pick<MemberRecord, 'address' | 'unix' | 'http' | 'redisCluster' | 'hasArena' | 'leaseTtl'> {
  const { listen, advertise, http, advertiseHttp, unix, arena, leaseTtl } = config;
  return {
    address: advertise ? formatHostPort(advertise) : reachableAt(listen.host, ports.port),
    unix,
    http: advertiseHttp ? formatHostPort(advertiseHttp) : reachableAt(http.host, ports.http),
    redisCluster: clusterPortAddressOf(config, ports.redisClusterPort),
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
  checkWeight(weight);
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

/** @throws ConfigError */
export function checkWeight(weight: number): void {
  if (!(weight > 0 && weight <= WEIGHT_MAX)) {
    throw new ConfigError(`a weight is above 0 and at most ${WEIGHT_MAX}, not ${weight}`);
  }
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
