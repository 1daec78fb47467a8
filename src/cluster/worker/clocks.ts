/** How far other nodes' clocks are from this one's. Heartbeats measure it (native/server/sessions/peer_clock.h). */
import type { ClockReport, WorkerEnv } from './env.js';

export class Clocks {
  constructor(private readonly env: WorkerEnv) {}

  /** Covers linked peers only: measurements of other nodes may be old. */
  report(linked: readonly number[]): ClockReport {
    const peers = this.env.native
      .clockOffsets()
      .filter(({ nodeNumber }) => linked.includes(nodeNumber))
      .map(({ nodeNumber, aheadMs }): [number, number] => [nodeNumber, aheadMs]);
    const peersAheadMs = Object.fromEntries(peers);
    if (peers.length === 0) return { peersAheadMs };
    return { peersAheadMs, aheadMs: aheadOfCluster(peers.map(([, aheadMs]) => aheadMs)) };
  }
}

/**
 * How far this clock is ahead of the cluster's time, given how far the other clocks are ahead of this one. The
 * cluster's time is the clock in the middle of all; of two in the middle, the one that is behind. With two nodes nobody
 * can tell which clock is wrong, so the one that is ahead counts as wrong.
 */
export function aheadOfCluster(othersAheadMs: readonly number[]): number {
  const clocks = [0, ...othersAheadMs].sort((a, b) => a - b);
  return 0 - (clocks[Math.floor((clocks.length - 1) / 2)] as number);
}
