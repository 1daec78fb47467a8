/** Changes the record of regions in the simulated registry, as `changeRegions` of the daemon does. */
import type { ControlPlane, RegionsRecord } from '../../../src/cluster/index.js';
import type { SimNode } from '../world/node.js';
import type { PutOutcome, Stored } from '../world/registry.js';
import type { Process } from './process.js';

const ATTEMPTS_MAX = 5;

export interface Changer {
  /** The process whose code calls. */
  readonly process: Process;
  readonly node: SimNode;
  readonly plane: ControlPlane;
}

export const counterAfter = ({ wallMs }: SimNode, counter: number): number => Math.max(counter + 1, Math.floor(wallMs));

export async function changeRecord(
  { process, node, plane }: Changer,
  change: (found: RegionsRecord) => RegionsRecord | undefined,
): Promise<RegionsRecord> {
  const { registry } = node.world;
  const asked = <T>(ask: (done: (answer: T) => void) => void): Promise<T> =>
    new Promise((resolve) => ask((answer) => process.enter(() => resolve(answer))));
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const found = await asked<Stored | undefined | 'unreachable'>((done) => registry.get(node.name, 'regions', done));
    if (found === 'unreachable') break;
    const [stored, known] = [found?.value as RegionsRecord | undefined, plane.records.regions];
    const before = stored === undefined || (known !== undefined && known.counter > stored.counter) ? known : stored;
    // A daemon would begin a record with another id. Here a region keeps its id, and waits until it is restored.
    if (before === undefined) break;
    const after = change(before);
    if (after === undefined) return before;
    const put = { key: 'regions', value: { ...after, counter: counterAfter(node, before.counter) } } as const;
    const revision = found?.revision ?? 0;
    const outcome = await asked<PutOutcome>((done) => registry.put(node.name, { ...put, revision }, done));
    if (outcome.kind === 'unknown') break;
    if (outcome.kind !== 'put') continue;
    node.world.note(`${node.name} has written the regions ${put.value.counter}`);
    plane.onRecord({ ...put, revision: outcome.revision });
    return put.value;
  }
  throw new Error('the registry cannot be reached');
}
