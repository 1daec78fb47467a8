/**
 * Predicts the hit ratio that the recent reads would have had with other amounts of memory.
 *
 * Today's ratio is measured. A model of each node (curve-reuse.ts) adds only the change in the misses of evicted keys,
 * so the misses of all other causes stay. `npm run bench -- curve` measures the error.
 */
import type { NativeStats } from '../store/index.js';
import { ReuseModel } from './curve-reuse.js';
import { sumOf, Tally } from './figures.js';
import type { CurvePoint, NodeUsage, UsageNote } from './report.js';

const MEMORY_FACTORS = [0.25, 0.35, 0.5, 0.75, 1, 1.5, 2, 3, 4];
/** With fewer reads a ratio is off by several points. */
const READS_MIN = 1_000;
/** The rest of a full node is dead records and ghosts. */
const USABLE_SHARE = 0.97;
/** Open and free regions, and the least index. Only the smallest nodes notice them. */
const SPARE_BYTES = 448 * 1024;

/** `copies`: how many nodes hold each item. */
export function curveOf(nodes: readonly NodeUsage[], copies: number): readonly CurvePoint[] {
  const { reads, hits } = nodes.reduce((sum, node) => sum.addReads(node.reads.all), new Tally()).figures(0);
  if (reads < READS_MIN) return [];
  const gains = nodes.map((node) => gainOf(node, copies));
  return MEMORY_FACTORS.map((memoryFactor) => ({
    memoryFactor,
    hitRatio: Math.min(1, Math.max(0, (hits + sumOf(gains.map((gainAt) => gainAt(memoryFactor)))) / reads)),
  }));
}

/** The model knows one pool of memory for all keys. */
export function curveNotesOf(nodes: readonly NodeUsage[]): readonly UsageNote[] {
  const text = 'the prediction assumes no quotas, so it is too high for keys that a quota holds back';
  return nodes.some(({ hasQuotas }) => hasQuotas) ? [{ code: 'quotas', text }] : [];
}

/** The hits that a node would gain, by the factor of its memory. It never falls as the factor grows. */
function gainOf({ reads: past, stats }: NodeUsage, copies: number): (factor: number) => number {
  const { reads, hits, nearHits, misses } = new Tally().addReads(past.all).figures(0);
  const model = new ReuseModel(past.reuse, Math.max(1, (stats.hits + stats.misses) / Math.max(1, reads - nearHits)));
  const missesAt = (factor: number): number => model.missesWith(roomOf(stats, factor) / copies);
  const today = missesAt(1);
  // A key whose eviction is forgotten counts as absent.
  const avoidable = stats.evictions === 0 ? 0 : Math.min(model.missed, misses.evicted + misses.absent);
  const heldBytes = Math.min(stats.bytes - stats.protectedBytes, roomOf(stats, 1));
  return (factor) => {
    if (factor > 1) return avoidable * (today > 0 ? 1 - missesAt(factor) / today : 1);
    const droppedShare = heldBytes > 0 ? Math.max(0, 1 - roomOf(stats, factor) / heldBytes) : 0;
    return -Math.min(hits - nearHits, missesAt(factor) - today + model.inherited * droppedShare);
  };
}

/** The bytes for items that can be evicted, replicas included. */
function roomOf({ memoryLimit, memory, protectedBytes, protectedBytesMax }: NativeStats, factor: number): number {
  const fixedBytes = memory.copies + memory.tables + SPARE_BYTES + Math.min(protectedBytes, factor * protectedBytesMax);
  return Math.max(0, factor * memoryLimit * USABLE_SHARE - fixedBytes);
}
