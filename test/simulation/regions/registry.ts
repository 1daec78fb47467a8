/** The simulated registry as the daemon's commands use it: with promises, in the process of their caller. */
import type { ControlPlane } from '../../../src/cluster/index.js';
import type { RecordStore } from '../../../src/daemon/registry/records.js';
import type { SimNode } from '../world/node.js';
import type { PutOutcome, Stored } from '../world/registry.js';
import type { Process } from './process.js';

export function registryOf({ name, world }: SimNode, process: Process, plane: ControlPlane): RecordStore {
  const asked = <T>(ask: (done: (response: T) => void) => void): Promise<T> =>
    new Promise((resolve) => ask((response) => process.enter(() => resolve(response))));
  return {
    location: 'the registry',
    async get(key) {
      const found = await asked<Stored | undefined | 'unreachable'>((done) => world.registry.get(name, key, done));
      // A daemon would begin a record with another id. Here a region keeps its id, and waits until it is restored.
      if (found === 'unreachable' || (found ?? plane.records.regions) === undefined)
        throw new Error('no record was read');
      return found && { ...found, key };
    },
    async put(key, value, revision) {
      const outcome = await asked<PutOutcome>((done) => world.registry.put(name, { key, value, revision }, done));
      if (outcome.kind === 'unknown') throw new Error('the registry cannot be reached');
      return outcome.kind === 'put' ? outcome.revision : undefined;
    },
  };
}
