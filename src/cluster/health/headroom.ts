/** Whether the other members have the processors and the memory to take over from a slow one. Pure. */
import type { Vitals } from '../records.js';
import { lowerMedian } from './judgement.js';

/** Work explains a node's delay from this multiple of the others' work, if it saturates the node or is this much. */
const HOT_FACTOR = 3;
const HOT_CORES = 0.3;
const HOT_BYTES_PER_SECOND = 5_000_000;
/** A full processor that gets about as much time as the others' is not starved. */
const BUSY_FACTOR = 0.9;
/** The part of their time for which the others' workers may be busy after a demotion. */
const BUSY_SHARE_MAX = 0.9;

export interface Load extends Vitals {
  readonly weight: number;
}

/** Whether a node's own load slows it, and would follow its slots. */
export function isHot(own: Load, others: readonly Load[]): boolean {
  const exceeds = (rate: 'requestsPerSecond' | 'bytesPerSecond' | 'cores', factor = HOT_FACTOR): boolean => {
    const usual = lowerMedian(others.map((one) => one[rate] / one.weight).sort((a, b) => a - b)) ?? 0;
    return own[rate] / own.weight > factor * usual;
  };
  const isSaturated = own.saturation !== undefined;
  return (
    (own.saturation === 'processor' && exceeds('cores', BUSY_FACTOR)) ||
    ((isSaturated || own.cores >= HOT_CORES) && exceeds('requestsPerSecond')) ||
    ((isSaturated || own.bytesPerSecond >= HOT_BYTES_PER_SECOND) && exceeds('bytesPerSecond'))
  );
}

export function wouldOverload(own: Load, others: readonly Load[]): boolean {
  const sumOf = (field: 'cores' | 'workers' | 'weight'): number => others.reduce((sum, one) => sum + one[field], 0);
  return sumOf('cores') * (1 + own.weight / sumOf('weight')) > BUSY_SHARE_MAX * sumOf('workers');
}

export function lacksMemory(standIns: readonly Load[], all: readonly Load[]): boolean {
  // One evicting member shows that the cache is full: the others may have restarted lately.
  const isFull = all.some(({ room }) => room === 'evicting');
  return standIns.some(({ room }) => room === 'none' || (room === 'tight' && !isFull));
}
