/**
 * Measures memory per item, for `compare` and the suite `memory`. Headers, index and half-empty pages all count. A
 * peer's figure is its growth in /proc. Henge reserves its memory at the start and does not grow, so its figure comes
 * from its store's accounts.
 */
import { readFileSync } from 'node:fs';
import type { Servers } from '../compare/contenders/index.js';

/** Both steps resolve to the number of items that they added. */
export interface Filling {
  /** Runs before the first reading, so that a server's buffers for its clients do not count. */
  warmUp(): Promise<number>;
  store(): Promise<number>;
}

export async function bytesPerItem(servers: Servers, { warmUp, store }: Filling): Promise<number> {
  const warmUpItems = await warmUp();
  const before = residentBytes(servers);
  const items = await store();
  const http = servers.henge?.nodes[0]?.http;
  if (http !== undefined) return (await storeBytes(http)) / (warmUpItems + items);
  return Math.max(0, residentBytes(servers) - before) / items;
}

/** The records, the unusable ends of their regions, and the whole index, also the part that an empty store has. */
async function storeBytes(http: string): Promise<number> {
  const metrics = await (await fetch(`${http}/metrics`)).text();
  const lines = [...metrics.matchAll(/^henge_memory_bytes\{.*kind="(?:items|dead|ends|index)".*\} (.+)$/gm)];
  if (lines.length === 0) throw new Error('the node does not report its memory');
  return lines.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}

/** Memory of all processes, without the pages of files: their share depends on the machine's other processes. */
export function residentBytes(servers: Servers): number {
  const rollups = servers.pids().map((pid) => readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'));
  const lines = [...rollups.join('').matchAll(/^(?:Pss_Anon|Pss_Shmem|SwapPss):\s+(\d+) kB$/gm)];
  return lines.reduce((sum, [, kib]) => sum + Number(kib), 0) * 1024;
}
