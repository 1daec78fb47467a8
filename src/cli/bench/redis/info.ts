/** Reads the INFO of a Redis' masters. A server that refuses INFO has an empty one. */
import { bytes } from '../../terminal.js';
import type { Job } from '../job.js';
import { bytesOf } from '../memory-check.js';
import type { Usage } from '../target.js';

/** An entry each in the tables of keys and of TTLs, and the headers of the object and its strings. */
const ITEM_OVERHEAD_BYTES = 90;
/** jemalloc's size classes are up to a quarter apart. */
const ROUNDING = 1.25;

export const fieldOf = (info: string, name: string): string | undefined =>
  new RegExp(`^${name}:(.*)`, 'm').exec(info)?.[1];
export const numberOf = (info: string, name: string): number => Number(fieldOf(info, name) ?? 0);

export function productOf(info: string): { readonly name: string; readonly version: string } {
  // The others have a `redis_version` too.
  const name =
    ['Henge', 'Valkey', 'Dragonfly'].find((one) => info.includes(`${one.toLowerCase()}_version:`)) ?? 'Redis';
  const version = fieldOf(info, `${name.toLowerCase()}_version`) ?? 'of unknown version';
  return { name: name === 'Henge' ? "Henge's Redis port" : name, version };
}

export function usageOf(infos: readonly string[]): Usage | undefined {
  if (infos.includes('')) return undefined;
  const sum = (pattern: RegExp) =>
    [...infos.join('\n').matchAll(pattern)].reduce((all, [, one]) => all + Number(one), 0);
  return {
    items: sum(/^db\d+:keys=(\d+)/gm),
    bytes: sum(/^used_memory:(\d+)/gm),
    evictions: sum(/^evicted_keys:(\d+)/gm),
  };
}

export function memoryWarning(job: Job, server: string, infos: readonly string[]): string | undefined {
  const needed = (bytesOf(job, ITEM_OVERHEAD_BYTES) * ROUNDING) / infos.length;
  const needs = `The run needs about ${bytes(needed)} on ${infos.length > 1 ? 'a master of ' : ''}${server}`;
  for (const info of infos) {
    const limit = numberOf(info, 'maxmemory') || numberOf(info, 'total_system_memory');
    if (limit === 0) return `${needs}, which does not tell how much room it has. It may evict keys or refuse writes.`;
    const room = Math.max(0, limit - numberOf(info, 'used_memory'));
    if (needed > room)
      return `${needs}, which has room for ${bytes(room)}. ${whenFull(info)} Use fewer --keys to avoid that.`;
  }
  return undefined;
}

function whenFull(info: string): string {
  if (numberOf(info, 'maxmemory') === 0) return 'It has no maxmemory, so its machine may run out of memory.';
  if (fieldOf(info, 'maxmemory_policy') !== 'noeviction') return 'It will evict keys of your apps.';
  return "Its policy is noeviction, so it will refuse your apps' writes too.";
}
