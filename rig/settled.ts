/** Waits for a cluster to settle, as a client sees it. Works with the nodes and the clients of every release. */
import type { Henge, Topology } from '../src/index.js';
import { until } from '../src/system/until.js';

/** Covers a failover and a rebalance on a busy machine. */
const WAIT_MS_MAX = 120_000;
const POLL_MS = 50;

/** Says what is still lacking; undefined if nothing is. */
export type Lack = string | undefined;

/** Polls until nothing is lacking. An error counts as a lack, since nodes may be starting or failing. */
export async function untilNoLack(look: () => Promise<Lack>, pauseMs = POLL_MS): Promise<void> {
  let lack: Lack;
  const holds = async (): Promise<boolean> => {
    lack = await look().catch(String);
    return lack === undefined;
  };
  if (!(await until(holds, pauseMs, WAIT_MS_MAX))) throw new Error(`after ${WAIT_MS_MAX} ms: ${lack}`);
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
