/** Memory per item when each server's usual client stores a workload's own values, with a TTL. */
import { type Driver, fill } from '../../../src/bench/load/index.js';
import type { Case } from '../../../src/bench/report/index.js';
import { type Operation, planOf, type Workload } from '../../../src/bench/workload/index.js';
import { bytesPerItem, type Filling } from '../../measure/memory.js';
import type { Context } from '../../suite.js';
import {
  accessOf,
  contenderOf,
  openDriver,
  type Program,
  type Shape,
  startServers,
  type ValueFormat,
} from '../contenders/index.js';
import { type CompareContext, type Part, within } from '../part.js';
import { MIB, meanOf, OVERHEAD_BYTES, valueSizes } from './footprint.js';

/** A run stores this many bytes or items, whichever is less. */
const SIZES = {
  full: { bytes: 128 * MIB, items: 400_000 },
  quick: { bytes: 32 * MIB, items: 80_000 },
  tiny: { bytes: 4 * MIB, items: 2_000 },
};
/** The share of the items that is stored before the first reading, so that buffers for a client do not count. */
const WARM_UP_SHARE = 0.1;
/** No item expires during the run. */
const TTL_MS = 3_600_000;
const FORMATS = { samples: 'json', counters: 'json', text: 'text', bytes: 'bytes', traced: 'bytes' } as const;

const sizeOf = ({ isTiny, isQuick }: CompareContext) => (isTiny ? SIZES.tiny : isQuick ? SIZES.quick : SIZES.full);

export const memoryPart: Part = {
  name: 'memory',
  seconds: ({ programs, workloads, isQuick }) => programs.length * workloads.length * (isQuick ? 1.3 : 3.5),
  async run(context) {
    const { programs, workloads } = context;
    const size = sizeOf(context);
    const shape = { nodes: 1, copies: 1, memoryBytes: Math.max(64 * MIB, 4 * size.bytes) };
    const cases: Case[] = [];
    for (const [index, workload] of workloads.entries()) {
      const fitting = size.bytes / (meanOf(valueSizes(workload)) + OVERHEAD_BYTES);
      const items = Math.ceil(Math.min(size.items, fitting));
      const format = FORMATS[workload.values.kind];
      const rounds: Record<string, number[]> = {};
      for (const program of programs) {
        context.progress(`memory per item: ${workload.name}, ${program.name}`, index / workloads.length);
        const bytes = await measureMemory(context, { program, shape, format }, (driver) => ({
          warmUp: () => store(driver, workload, 'w', Math.ceil(items * WARM_UP_SHARE)),
          store: () => store(driver, workload, 'm', items),
        }));
        rounds[contenderOf({ program, shape }).id] = [bytes];
      }
      cases.push({
        id: `${workload.id}/memory`,
        workload: workload.id,
        title: `${workload.name}: memory per item`,
        metric: 'bytesPerItem',
        unit: 'bytes',
        better: 'lower',
        copies: 1,
        rounds,
        // Some pages more or less decide a tiny run.
        isExact: !context.isTiny,
      });
    }
    return { contenders: programs.map((program) => contenderOf({ program, shape })), cases, notes: [NOTE] };
  },
};

const NOTE =
  "Memory per item is taken with one copy and a TTL. For a peer it is the growth of the server's resident memory. " +
  'Henge reserves its memory at the start, so its figure is the part that its metrics give for records, page ends ' +
  'and the whole index. Henge stores objects as MessagePack and the peers as JSON; nobody compresses.';

interface Order {
  readonly program: Program;
  readonly shape: Shape;
  readonly format: ValueFormat;
}

/** Resolves to the bytes per item on a fresh server. */
export function measureMemory(context: Context, order: Order, fillingOf: (driver: Driver) => Filling): Promise<number> {
  return within(context, async (scope) => {
    const servers = await startServers(scope, order.program, order.shape);
    const driver = await openDriver(accessOf(servers), order.format);
    scope.defer(() => driver.close());
    return bytesPerItem(servers, fillingOf(driver));
  });
}

/** A workload with fewer keys is stored several times, under other prefixes. */
function store(driver: Driver, workload: Workload, prefix: string, items: number): Promise<number> {
  const lasting = { ...workload, distribution: { kind: 'uniform' }, ttlMs: { min: TTL_MS, max: TTL_MS } } as const;
  function* operations(): Iterable<Operation> {
    for (let done = 0; done < items; done += workload.keys) {
      const keys = Math.min(workload.keys, items - done);
      yield* planOf(lasting, { seed: 1, prefix: `${prefix}${String(done).padStart(6, '0')}`, keys }).fill();
    }
  }
  return fill(driver, { fill: operations });
}
