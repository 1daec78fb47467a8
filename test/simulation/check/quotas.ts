/** A cluster at rest has the registry's quotas in the store of every member. */
import { isDeepStrictEqual } from 'node:util';
import { NO_QUOTAS, QuotaRecord, storeQuotaOf } from '../../../src/cluster/index.js';
import type { World } from '../world/world.js';
import type { Complaint } from './history.js';

export function checkQuotas({ registry, nodes }: World): Complaint[] {
  const wanted = QuotaRecord.parse(registry.peek('quotas')?.value ?? NO_QUOTAS).quotas.map(storeQuotaOf);
  return nodes.flatMap(({ name, arena, hasLeft }) => {
    if (hasLeft) return [];
    const held = arena.quotas().map(({ evictedItems, evictedBytes, ...quota }) => quota);
    const isEqual = held.length === wanted.length && wanted.every((a) => held.some((b) => isDeepStrictEqual(a, b)));
    return isEqual ? [] : [`${name} has other quotas than the registry`];
  });
}
