/** Estimates the size of a workload's items, to choose the sizes of runs. */
import type { Workload } from '../../../src/bench/workload/index.js';
import { planOf } from '../../../src/bench/workload/index.js';

export const MIB = 1024 * 1024;
/** A key and a server's header, roughly. It only sizes the runs. */
export const OVERHEAD_BYTES = 60;
const SIZES_MAX = 1_000;

/** The sizes of a workload's first values as a peer stores them; for a trace with sizes, those of all its keys. */
export function valueSizes(workload: Workload): Uint32Array {
  if (workload.values.kind === 'traced') return workload.values.bytes;
  const keys = Math.min(SIZES_MAX, workload.keys);
  const plan = planOf({ ...workload, distribution: { kind: 'uniform' } }, { seed: 1, prefix: 'size', keys });
  const isJson = workload.values.kind === 'samples' || workload.values.kind === 'counters';
  return Uint32Array.from(plan.fill(), ({ value }) =>
    Buffer.byteLength(isJson ? JSON.stringify(value) : (value as string | Buffer)),
  );
}

export const meanOf = (sizes: Uint32Array): number => sizes.reduce((sum, bytes) => sum + bytes, 0) / sizes.length;
