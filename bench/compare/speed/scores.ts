/**
 * The figures of rounds that ran back to back, such that no side gains from work it did not do.
 *
 * A failure is cheap, and so is a miss, which carries no value. Only useful calls count for rate and CPU time: the
 * successes, less the misses beyond those of the side that found most. Latencies cover successes only, so a side with
 * many useless calls gets the worst latency of that round.
 */
import type { Round } from './side.js';

export type Scored = Pick<
  Round,
  'calls' | 'failed' | 'reads' | 'hits' | 'misses' | 'seconds' | 'cpuUsPerCall' | 'serverCpuSeconds'
> & { readonly latencyMs: Pick<Round['latencyMs'], 'p50' | 'p99'> };

export interface Score {
  readonly rate: number;
  /** Microseconds in the client and all servers. */
  readonly cpuPerCall: number;
  readonly p50: number;
  readonly p99: number;
  readonly hasExtraMisses: boolean;
}

/** Hit ratios this close differ by chance, because each side is at another place in the sequence of calls. */
const HIT_RATIO_SLACK = 0.02;
/** With more useless calls than this, the 99th percentile would be one of them. */
const USELESS_SHARE_MAX = 0.01;

/** `areMissesCheap` is false if every miss is followed by a write. */
export function scoresOf(sides: readonly Scored[], areMissesCheap: boolean): Score[] {
  const bestHitRatio = Math.max(...sides.map(hitRatioOf).filter(Number.isFinite));
  return sides.map((side) => {
    const { calls, failed, reads, seconds, cpuUsPerCall, serverCpuSeconds, latencyMs } = side;
    const shortfall = bestHitRatio - hitRatioOf(side);
    // Two standard deviations of the difference of two ratios are at most this, for short rounds.
    const hasExtraMisses = areMissesCheap && shortfall > Math.max(HIT_RATIO_SLACK, Math.sqrt(2 / reads));
    const useful = calls - failed - (hasExtraMisses ? (shortfall / bestHitRatio) * reads : 0);
    const isSound = useful > 0 && useful >= calls * (1 - USELESS_SHARE_MAX);
    const latency = (name: 'p50' | 'p99') => {
      if (useful <= 0) return Math.max(seconds * 1000, ...sides.map((other) => other.latencyMs[name]));
      return isSound ? latencyMs[name] : Math.max(...sides.map((other) => other.latencyMs[name]));
    };
    return {
      rate: useful / seconds,
      cpuPerCall: (cpuUsPerCall * calls + serverCpuSeconds * 1e6) / Math.max(1, useful),
      p50: latency('p50'),
      p99: latency('p99'),
      hasExtraMisses,
    };
  });
}

/** NaN without reads. */
export const hitRatioOf = ({ hits, misses }: Pick<Round, 'hits' | 'misses'>): number => hits / (hits + misses);
