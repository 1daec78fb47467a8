/** Chooses the state file of an import without --state. */
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { homeFolder } from '../../system/home.js';
import type { Access, Address } from './address.js';
import { hasKeys } from './journal.js';
import { clusterAddressesOf } from './source.js';

export interface State {
  readonly path: string;
  /** This is the first import from its source, and one from another address has run. */
  readonly warning?: string;
}

/** Each source has a file of its own: an import deletes those of its keys that its source does not have. */
export async function defaultStateOf(clusterId: string, access: Access): Promise<State> {
  const path = pathOf(clusterId, access.address);
  const folder = dirname(path);
  if (!existsSync(folder) || hasKeys(path, clusterId)) return { path };
  const others = readdirSync(folder)
    .map((name) => join(folder, name))
    .filter((other) => other.endsWith(clusterId) && hasKeys(other, clusterId));
  if (others.length === 0) return { path };
  const ofNodes = (await clusterAddressesOf(access, 'all')).map((address) => pathOf(clusterId, address));
  const shared = others.find((other) => ofNodes.includes(other));
  if (shared !== undefined) return { path: shared };
  const advice = `If that was the same source, stop, and run this with --state ${others[0]}`;
  return { path, warning: `The keys of an import from another address are left as they are. ${advice}` };
}

function pathOf(clusterId: string, address: Address): string {
  const folder = process.env.XDG_STATE_HOME || join(homeFolder('name a file with --state'), '.local/state');
  const host = address.host === 'localhost' ? '127.0.0.1' : address.host;
  return join(folder, 'henge', `import-${host}-${address.port}-${clusterId}`.replace(/[^\w.-]/g, '_'));
}
