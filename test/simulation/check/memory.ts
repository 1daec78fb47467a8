/** A node with free memory drops nothing: it evicts no item, and refuses no write for want of room. */
import type { NativeStats } from '../../../src/store/index.js';
import type { Complaint } from './history.js';

type Figures = Pick<NativeStats, 'evictions' | 'outOfMemory' | 'bytes' | 'memoryLimit'>;

/** Only for worlds whose data fits into every memory several times. */
export function checkMemory(name: string, { evictions, outOfMemory, bytes, memoryLimit }: Figures): Complaint[] {
  if (evictions + outOfMemory === 0) return [];
  const harm = `evicted ${evictions} items and refused ${outOfMemory} writes`;
  return [`${name} ${harm}, although its items take ${bytes} of ${memoryLimit} bytes`];
}
