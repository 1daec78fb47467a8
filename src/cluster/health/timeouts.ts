/** Timeouts between nodes, from the measured round trip and the lease (docs/internals/replication.md#health). Pure. */
import { SLOW_MS, type Timing } from './link-meter.js';

/** A worker is never busy for longer than some milliseconds, but its machine may be. */
export const PROBE_MS_MIN = 500;
const SEAL_MS_MIN = 15;
export const FAILOVER_WAIT_MS_MIN = 1_000;

const between = (min: number, ms: number, max: number): number => Math.ceil(Math.max(min, Math.min(ms, max)));

/** A link is silent after this time without progress: at least three heartbeats. */
export const silenceMs = (leaseMs: number): number => Math.max(1_500, leaseMs / 2);

/** A cut-off node waits this long for its peers to take their reports back. */
export const confirmationMs = (leaseMs: number): number => silenceMs(leaseMs) / 2;

/** For each round trip of a probe. */
export const probeMs = ({ rtoMs }: Timing, leaseMs: number): number => between(PROBE_MS_MIN, 2 * rtoMs, leaseMs / 2);

/** For a member that has not rebutted a suspicion, and so has had its time. It may have woken just now. */
export const lastProbeMs = (link: Timing | undefined): number => between(50, 2 * (link?.rtoMs ?? 0), PROBE_MS_MIN);

/** For a single probe without a measurement, as of a node that wants in. Failovers wait behind it. */
export const UNMEASURED_PROBE_MS = 2 * PROBE_MS_MIN;

/**
 * For the writes in flight of sealed slots: two round trips. Clients ask a slow leader again after that time
 * (client/routing/hand-overs.ts), so its link's measured delay counts, and not the timeout, which overshoots after a
 * step. Waiting for a link beyond the limit would only make writes fail.
 */
export function sealMs(links: readonly Timing[], leaseMs: number): number {
  const msMax = leaseMs / 4;
  const waits = links
    .filter(({ delayMs }) => delayMs < msMax)
    .map(({ rtoMs, delayMs }) => (delayMs >= SLOW_MS ? 2 * delayMs + SEAL_MS_MIN : 2 * rtoMs + delayMs));
  return between(SEAL_MS_MIN, Math.max(0, ...waits), msMax);
}

/** For a peer's items: it must learn of the epoch, be asked, send them, and hear that they arrived. */
export const failoverWaitMs = (link: Timing | undefined, leaseMs: number): number =>
  between(FAILOVER_WAIT_MS_MIN, FAILOVER_WAIT_MS_MIN + 4 * (link?.rtoMs ?? 0), leaseMs);
