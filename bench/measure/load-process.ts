/** The process of a measured client: `node load-process.js CONNECTION`, with orders and results over IPC. */
import { type Driver, fill, type LoadOptions, runLoad } from '../../src/bench/load/index.js';
import type { Plan } from '../../src/bench/workload/index.js';
import { type Access, openDriver, type ValueFormat } from '../compare/contenders/drivers.js';
import { openEcho } from '../load/echo-client.js';
import { prepare, type Traffic } from '../load/traffic.js';

export type Connection = Access | { readonly client: 'echo'; readonly seeds: readonly string[] };
export type Loop = Pick<LoadOptions, 'durationMs' | 'warmupMs' | 'inFlight' | 'rate' | 'isStrict'>;
export type Order = { readonly traffic: Traffic } | 'fill' | Loop;
export type Reply = { readonly result: unknown } | { readonly error: string };

/** Some clients wait forever for a server that has died. */
const DRAIN_MS = 10_000;

const connection = JSON.parse(process.argv[2] ?? '') as Connection;
const drivers = new Map<string, Driver>();
let current: { readonly driver: Driver; readonly plan: Plan } | undefined;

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
  if (order !== 'fill' && 'traffic' in order) {
    const { plan, format, overrides } = await prepare(order.traffic, connection.seeds);
    const driver = await driverFor(format);
    current = { plan, driver: { ...driver, ...overrides?.(driver) } };
    return null;
  }
  if (current === undefined) throw new Error('the load has no traffic yet');
  const { driver, plan } = current;
  return order === 'fill' ? fill(driver, plan) : runLoad(driver, plan, { ...order, drainMs: DRAIN_MS });
}

/** A peer's driver handles one format, and Henge's all of them. */
async function driverFor(format: ValueFormat): Promise<Driver> {
  const name = connection.client === 'henge' ? 'all' : format;
  const open = () => (connection.client === 'echo' ? openEcho(connection.seeds) : openDriver(connection, format));
  const driver = drivers.get(name) ?? (await open());
  drivers.set(name, driver);
  return driver;
}
