/**
 * Memory per item: how much each server grows by a million items with 20-byte keys and 100-byte values. The size comes
 * from /proc (proportional set size of the process and its children), so headers, index, allocator overhead and
 * half-empty pages all count. Henge reserves its memory when it starts, so what its metrics call free does not count.
 */
import { formatNumber } from '../src/bench/report/index.js';
import { fill, load } from './load/native.js';
import type { Context, Measurement, Suite } from './suite.js';
import { installed, start, type TargetName } from './targets/targets.js';

const ITEMS = 1_000_000;
const ITEMS_QUICK = 200_000;

export const memorySuite: Suite = {
  name: 'memory',
  summary: 'bytes of memory for an item, against redis-server and memcached',
  async run(context) {
    const names = await installed(context, ['henge', 'redis-server', 'memcached']);
    const bytes = new Map<TargetName, number>();
    for (const name of names) bytes.set(name, await bytesPerItem(context, name));
    return figures(bytes);
  },
};

async function bytesPerItem(context: Context, name: TargetName): Promise<number> {
  const items = context.isQuick ? ITEMS_QUICK : ITEMS;
  const target = await start(context, name);
  // One key and some gets come first, so that memory which a server allocates once for any client does not count.
  await fill(target, 1);
  await load(target, { keys: 1, 'set-share': 0, connections: 1, depth: 64, seconds: 1 });
  const usedBytes = async (): Promise<number> =>
    target.memoryBytes() - (name === 'henge' ? await freeBytes(target.httpPort) : 0);
  const before = await usedBytes();
  await fill(target, items);
  const bytes = ((await usedBytes()) - before) / items;
  context.note(`${name}: ${formatNumber(bytes)} bytes per item, ${formatNumber(before)} bytes before the first`);
  await target.stop();
  return bytes;
}

async function freeBytes(httpPort: number): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  const [, bytes] = /^henge_memory_bytes\{.*kind="free".*\} (.+)$/m.exec(metrics) ?? [];
  if (bytes === undefined) throw new Error('the node does not report its free memory');
  return Number(bytes);
}

function figures(bytes: ReadonlyMap<TargetName, number>): Measurement[] {
  const ours = bytes.get('henge');
  if (ours === undefined) return [];
  const peers = [...bytes].filter(([name]) => name !== 'henge').sort(([, a], [, b]) => a - b);
  if (peers.length === 0) return [{ id: 'memory.item', unit: 'bytes', values: [ours] }];
  // The goal compares Henge with the server that needs less memory.
  return peers.map(([name, theirs], index) => ({
    id: index === 0 ? 'memory.item' : `memory.item.${name}`,
    unit: 'bytes',
    values: [ours],
    against: { name, values: [theirs] },
  }));
}
