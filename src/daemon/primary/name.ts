/**
 * The record `alive/NAME` reserves the node's name for one process, from before it writes any other record until it
 * ends. When two daemons start under one name, the second one is refused before it has changed anything.
 */
import { AliveRecord, aliveKey, LAPSE_SLACK_MS, type Lease, type Registry } from '../../cluster/index.js';
import { type Config, ConfigError } from '../config/config.js';
import { until } from '../system/until.js';

/** How often to try again while another process holds the name. A dead one holds it until its lease lapses. */
const POLL_MS = 100;

/**
 * Resolves to a lease that holds the name and shows the node as starting.
 * @throws ConfigError when another process still holds the name after a whole lease time
 */
export async function claimName(
  registry: Registry,
  { name, leaseTtl }: Pick<Config, 'name' | 'leaseTtl'>,
  incarnation: string,
): Promise<Lease> {
  const lease = await registry.openLease(leaseTtl);
  const starting = AliveRecord.parse({ name, incarnation, epoch: 0, syncedEpoch: 0, isStarting: true });
  try {
    if (await until(() => lease.hold(aliveKey(name), starting), POLL_MS, leaseTtl + LAPSE_SLACK_MS)) return lease;
  } catch (error) {
    // A registry that stalls ends leases.
    if (lease.isLost) return claimName(registry, { name, leaseTtl }, incarnation);
    await lease.close();
    throw error;
  }
  throw new ConfigError(`node ${name} of the cluster in ${registry.location} runs already`);
}
