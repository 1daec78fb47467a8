/** The app of the part `calls`: it makes one kind of call at a time, and ends with an error if a result is wrong. */
import { inLanes } from '../../../src/bench/load/index.js';
import { whenMain } from '../../load/child.js';
import { CALLS, type Call, type CallName } from './call-table.js';
import { type Loop, type Run, runLoop } from './loop.js';
import { productOf } from './product.js';
import { type Backend, openStores, type Stores } from './stores/index.js';

/** A choice holds for the loops that follow. */
export type Order = Choice | Loop;

interface Choice {
  readonly call: CallName;
  readonly keys: number;
}

const FILL_IN_FLIGHT = 64;

async function serve(backend: Backend): Promise<void> {
  const stores = await openStores(backend);
  let run: ((loop: Loop) => Promise<Run>) | undefined;
  process.on('message', async (order: Order) => {
    if ('call' in order) run = await prepare(stores, order);
    process.send?.('call' in order ? 'ready' : await run?.(order));
  });
  process.send?.('ready');
}

async function prepare(stores: Stores, { call, keys }: Choice): Promise<(loop: Loop) => Promise<Run>> {
  const { label, isMiss, list, open }: Call = CALLS[call];
  let [next, loads] = [0, 0];
  const measured = await open(stores, async (id) => {
    loads++;
    return productOf(id);
  });
  const operation = async () => {
    const id = next++ % keys;
    if ((await measured(id)) !== id) throw new Error(`${label}: the result for ${id} is wrong`);
    return 'hit' as const;
  };
  await inLanes(new Array(list ? 0 : keys).keys(), FILL_IN_FLIGHT, operation);
  return async (loop) => {
    loads = 0;
    const run = await runLoop(label, loop, operation);
    const missesPerCall = list?.misses ?? (isMiss ? 1 : 0);
    if (loads !== missesPerCall * run.calls) throw new Error(`${label}: ${run.calls} calls had ${loads} misses`);
    return run;
  };
}

await whenMain(import.meta.url, serve);
