/** Memory per item for a million items with 20-byte keys, 100-byte values and no TTL. */
import { formatNumber } from '../src/bench/report/index.js';
import { type Program, placeOf, startServers } from './compare/contenders/index.js';
import { fill, load } from './load/native.js';
import { bytesPerItem } from './measure/memory.js';
import { installedPrograms } from './measure/programs.js';
import type { Context, Measurement, Suite } from './suite.js';
import type { TargetName } from './targets/targets.js';

const ITEMS = 1_000_000;
const ITEMS_QUICK = 200_000;
const SHAPE = { nodes: 1, copies: 1, memoryBytes: 2 ** 30 };

export const memorySuite: Suite = {
  name: 'memory',
  summary: 'bytes of memory for an item, against redis-server and memcached',
  async run(context) {
    const bytes = new Map<TargetName, number>();
    for (const [name, program] of installedPrograms(context)) bytes.set(name, await measure(context, program));
    return figures(bytes);
  },
};

async function measure(context: Context, program: Program): Promise<number> {
  const items = context.isQuick ? ITEMS_QUICK : ITEMS;
  const servers = await startServers(context, program, SHAPE);
  const place = placeOf(servers);
  const bytes = await bytesPerItem(servers, {
    async warmUp() {
      await fill(place, 1);
      await load(place, { keys: 1, 'set-share': 0, connections: 1, depth: 64, seconds: 1 });
      return 1;
    },
    store: () => fill(place, 1 + items).then(() => items),
  });
  context.note(`${program.name}: ${formatNumber(bytes)} bytes per item`);
  await servers.stop();
  return bytes;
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
