/** The planted bugs around slow nodes (mutations.ts). */
import type { ProbeResult, TopologyRecord } from '../../../src/cluster/index.js';
import type { NativeWorker, SlotBits } from '../../../src/store/index.js';

/** Times that suffice on loopback. */
const PROBE_MS_MAX = 300;
const SEAL_MS_MAX = 15;

/** A late response counts like a closed port. */
export function impatient(done: (result: ProbeResult) => void, nowMs: () => number): typeof done {
  const endMs = nowMs() + PROBE_MS_MAX;
  return (result) => done(nowMs() > endMs ? 'refused' : result);
}

/** Opens seals that have not drained at once. */
export function sealShort(native: NativeWorker, nowMs: () => number): void {
  const seal = native.seal.bind(native);
  let endMs = 0;
  native.seal = (...parameters) => {
    endMs = nowMs() + SEAL_MS_MAX;
    return seal(...parameters);
  };
  const settle = native.settle.bind(native);
  native.settle = (slots: SlotBits) => {
    if (nowMs() > endMs) native.unseal(slots, false);
    return settle(slots);
  };
}

export function withoutHandOver(topology: TopologyRecord): TopologyRecord {
  const { next, nextDemoted, ...current } = topology.current;
  if (nextDemoted === undefined || topology.nextTable === undefined) return topology;
  return { cluster: topology.cluster, table: topology.nextTable, current: { ...current, demoted: nextDemoted } };
}
