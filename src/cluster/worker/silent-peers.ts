/**
 * Finds peers that have just fallen silent, for the quick failover (../control/suspicions.ts).
 *
 * A peer is silent while it owes a response and nothing at all comes from it. A busy link always owes one. A node that
 * serves requests also sends a heartbeat on each link that was quiet for a tick, and an idle node sends nothing more.
 */
import type { TopologyView } from '../records.js';
import type { ClusterReport, WorkerEnv } from './env.js';
import type { LinkMeters } from './link-meters.js';
import { TICK_MS } from './ticks.js';

/** The least silence that is reported, and so the least patience. */
export const SILENT_MS_MIN = 2 * TICK_MS;
/** More time between two ticks is this node's own pause, or its rest. */
const STEP_MS_MAX = 1.5 * TICK_MS;

interface Watched {
  /** Changes with every sign of life. */
  readonly signs: string;
  readonly silentMs: number;
}

export class SilentPeers {
  /** Silence beyond what their links' round trips explain. */
  silences: NonNullable<ClusterReport['silences']> = [];
  /** A response is late, so the next tick must come soon. */
  isAnyLate = false;
  #peers: ReadonlyMap<number, Watched> = new Map();
  #tickedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly env: WorkerEnv,
    private readonly links: Pick<LinkMeters, 'of' | 'leaseMs'>,
  ) {}

  tick({ members, rf }: TopologyView): void {
    const { native, self, onPartition } = this.env;
    const nowMs = this.env.monoMs();
    const passedMs = nowMs - this.#tickedAtMs;
    const watched = rf > 1 && onPartition === 'serve' ? members.filter(({ state }) => state !== 'away') : [];
    const peers = new Map<number, Watched>();
    const silences: { name: string; ms: number }[] = [];
    this.isAnyLate = false;
    for (const { name, number } of watched.filter((member) => member.number !== self.number)) {
      const { connection, responses, waitedMs } = native.readLink(number);
      if (connection < 0) continue;
      const signs = [connection, responses, native.peerNews(number).heardAtMs].join();
      const before = this.#peers.get(number);
      const isQuiet = signs === before?.signs;
      // The first tick of a silence may precede its request.
      const silentMs = isQuiet ? Math.min(before.silentMs + Math.min(passedMs, STEP_MS_MAX), waitedMs + TICK_MS) : 0;
      peers.set(number, { signs, silentMs });
      if (isQuiet && passedMs <= STEP_MS_MAX) native.sendHeartbeat(number);
      const allowedMs = 2 * (this.links.of(number)?.rtoMs ?? 0);
      this.isAnyLate ||= isQuiet && waitedMs > TICK_MS + allowedMs;
      // Ticks come a little early or late.
      const ms = Math.round((silentMs - allowedMs) / TICK_MS) * TICK_MS;
      if (ms >= SILENT_MS_MIN) silences.push({ name, ms: Math.min(ms, this.links.leaseMs) });
    }
    this.#tickedAtMs = nowMs;
    this.#peers = peers;
    this.silences = silences;
  }
}
