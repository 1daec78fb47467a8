/**
 * The load of one client on one product: `node load-process.js SETUP`, with orders and results over the IPC channel.
 * Each client has a process of its own, because V8 would otherwise reuse or discard code optimized for another.
 */
import { fill, type LoadOptions, runLoad } from '../../../src/bench/load/index.js';
import { loadWorkload, planOf, type Workload } from '../../../src/bench/workload/index.js';
import { type Access, openDriver, type ValueFormat } from '../contenders/drivers.js';

export interface Setup {
  readonly access: Access;
  /** The workload's preset or file. */
  readonly source: string;
  readonly keys: number;
}

export type Loop = Pick<LoadOptions, 'durationMs' | 'inFlight' | 'rate'>;
export type Order = 'open' | 'fill' | Loop;
export type Reply = { readonly result: unknown } | { readonly error: string };

/** Some clients wait forever for a server that has died. */
const DRAIN_MS = 10_000;

const { access, source, keys } = JSON.parse(process.argv[2] ?? '') as Setup;
let opening: ReturnType<typeof open> | undefined;

process.on('disconnect', () => process.exit());
process.on('message', (order: Order) => {
  void obey(order)
    .then(
      (result): Reply => ({ result }),
      (error): Reply => ({ error: String(error?.message ?? error) }),
    )
    .then((reply) => process.send?.(reply));
});

async function obey(order: Order): Promise<unknown> {
  opening ??= open();
  const { driver, plan } = await opening;
  if (order === 'open') return null;
  return order === 'fill' ? fill(driver, plan) : runLoad(driver, plan, { ...order, drainMs: DRAIN_MS });
}

async function open() {
  const workload = await loadWorkload(source);
  // Henge's own getOrSet merges concurrent reads of a key, which would spare it calls that the peers make.
  const driver = { ...(await openDriver(access, formatOf(workload))), getOrSet: undefined };
  return { driver, plan: planOf(workload, { seed: 1, prefix: 'bench', keys }) };
}

function formatOf({ values }: Workload): ValueFormat {
  if (values.kind === 'bytes' || values.kind === 'traced') return 'bytes';
  if (values.kind !== 'samples') return 'text';
  return values.samples.every((sample) => typeof sample === 'string') ? 'text' : 'json';
}
