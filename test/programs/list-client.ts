/**
 * A client in its own process that loads one list. The test plays its database.
 *
 *   node list-client.js SEEDS     sends `ready`; gets { keys }: { missing } for each query, then { values };
 *                                  gets {}: all queries may end, now and later
 */
import { once } from 'node:events';
import { Henge } from '../../src/index.js';

const client = await Henge.connect({ seeds: process.argv[2] ?? '', deadlineMs: 10_000 });

process.on('disconnect', () => process.exit());
process.once('message', async ({ keys }: { readonly keys: string[] }) => {
  const allowed = once(process, 'message');
  const values = await client.getOrSetMany(keys, async (missing) => {
    process.send?.({ missing });
    await allowed;
    return new Map(missing.map((key) => [key, `row ${key}`]));
  });
  process.send?.({ values });
});
process.send?.('ready');
