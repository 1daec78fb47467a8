/** Waits for a cluster to settle, as its clients or its registry see it. */
import type { AliveRecord, Registry, TopologyRecord } from '../src/cluster/index.js';
import type { Henge, Topology } from '../src/index.js';
import { until } from '../src/system/until.js';

/** Covers a failover and a rebalance on a busy machine. */
const WAIT_MS_MAX = 120_000;
const POLL_MS = 50;

/** Says what is still lacking; undefined if nothing is. */
export type Lack = string | undefined;

/** Polls until nothing is lacking. An error counts as a lack, since nodes may be starting or failing. */
export async function untilNoLack(look: () => Promise<Lack>, pauseMs = POLL_MS, waitMs = WAIT_MS_MAX): Promise<void> {
  let lack: Lack;
  const holds = async (): Promise<boolean> => {
    lack = await look().catch(String);
    return lack === undefined;
  };
  if (!(await until(holds, pauseMs, waitMs))) throw new Error(`after ${waitMs} ms: ${lack}`);
}

/** Wants what lackOfMembers() does, and that each node serves all its slots at the current epoch. */
export async function lackOfService(client: Henge, names: readonly string[]): Promise<Lack> {
  const topology = await client.topology();
  const lack = lackOfMembers(topology, names);
  if (lack !== undefined) return lack;
  for (const name of names) {
    const { epoch, joiningSlots, takingOverSlots, reasons = [] } = await client.stats(name);
    if (epoch !== topology.epoch) return `${name} is at epoch ${epoch}, and the cluster at ${topology.epoch}`;
    if (joiningSlots !== 0 || takingOverSlots !== 0) {
      return `${name} fills ${joiningSlots} slots and takes over ${takingOverSlots}`;
    }
    if (String(reasons) !== '') return `${name} does not serve: ${reasons}`;
  }
  return undefined;
}

/** Wants exactly these members, all of them `in` and with an address, and no membership change under way. */
export function lackOfMembers({ members, next }: Topology, names: readonly string[]): Lack {
  const told = members.map(({ name, state, address }) => `${name} ${state}${address ? '' : ' without an address'}`);
  if (next !== undefined) return `a change to ${next.map(({ name }) => name)} is under way; members: ${told}`;
  const isWhole = told.length === names.length && names.every((name) => told.includes(`${name} in`));
  return isWhole ? undefined : `members: ${told}; expected: ${names}`;
}

/** Wants each of these nodes to have reported that all its slots are in sync at the current epoch. */
export async function lackOfSync(registry: Registry, names: readonly string[]): Promise<Lack> {
  const topology = (await registry.get('topology'))?.value as TopologyRecord | undefined;
  if (topology === undefined) return 'the registry has no topology';
  const { epoch } = topology.current;
  for (const name of names) {
    const alive = (await registry.get(`alive/${name}`))?.value as AliveRecord | undefined;
    if (alive?.syncedEpoch !== epoch) return `${name} is not in sync at epoch ${epoch}`;
  }
  return undefined;
}
