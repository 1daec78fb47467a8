/**
 * Judges the Lease objects of other processes. Kubernetes never lets a Lease expire, so its readers do that: a Lease
 * whose version stood still for its TTL is deleted, on condition that it still has that version. A lease therefore
 * lives exactly as long as its object, and a late renewal either wins or finds the object gone.
 *
 * Only the reader's own clock counts, from the moment at which it first saw the version. The holder sent that renewal
 * earlier, so no lease ends before its `validUntilMs`.
 *
 * Nobody can renew while the API server is away. So after any trouble every lease gets its full TTL again, as it does
 * from a new leader of etcd.
 */
import type { LeaseState } from '../../../cluster/index.js';
import { monotonicMs } from '../../../system/clock.js';
import { KEEP_ALIVES_PER_TTL } from '../record-lease.js';
import type { ApiObject, KubernetesApi } from './api.js';

/** Several for each node of the largest cluster. Beyond that the oldest observation starts over. */
const OBSERVATIONS_MAX = 1_024;

interface Observation {
  readonly version: string;
  readonly ttlMs: number;
  readonly sinceMs: number;
}

export class Liveness {
  readonly #observations = new Map<string, Observation>();
  #troubledAtMs = 0;

  constructor(private readonly api: KubernetesApi) {}

  /** Holders may have been unable to renew until now. */
  noteTrouble(): void {
    this.#troubledAtMs = monotonicMs();
  }

  observe({ metadata: { name, resourceVersion: version }, spec }: ApiObject): void {
    // Another program's Lease may carry the cluster's label.
    if (!name.startsWith(`${this.api.cluster}.`) || this.#observations.get(name)?.version === version) return;
    this.#observations.delete(name);
    this.#observations.set(name, { version, ttlMs: (spec?.leaseDurationSeconds ?? 0) * 1_000, sinceMs: monotonicMs() });
    const [oldest = ''] = this.#observations.keys();
    if (this.#observations.size > OBSERVATIONS_MAX) this.#observations.delete(oldest);
  }

  forget(name: string): void {
    this.#observations.delete(name);
  }

  /** By what was observed so far. Undefined for an unknown lease. */
  stateOf(name: string): LeaseState | undefined {
    const observed = this.#observations.get(name);
    if (observed === undefined) return undefined;
    const troubledAtMs = Math.max(this.#troubledAtMs, this.api.failedAtMs);
    const lapsesAtMs = Math.max(observed.sinceMs, troubledAtMs) + observed.ttlMs;
    return { remainingMs: Math.max(0, lapsesAtMs - monotonicMs()), term: String(troubledAtMs) };
  }

  isOverdue(name: string): boolean {
    return this.stateOf(name)?.remainingMs === 0;
  }

  /** Reads the Lease, and deletes it if it has lapsed. @throws KubernetesError */
  async isAlive(name: string): Promise<boolean> {
    const beganMs = monotonicMs();
    const found = await this.api.get('leases', name);
    if (found === undefined) {
      this.forget(name);
      return false;
    }
    this.observe(found);
    // A server that stalled this read has stalled the renewals too.
    const ttlMs = (found.spec?.leaseDurationSeconds ?? 0) * 1_000;
    if (ttlMs > 0 && monotonicMs() - beganMs > ttlMs / KEEP_ALIVES_PER_TTL) this.noteTrouble();
    if (!this.isOverdue(name)) return true;
    const isDeleted = await this.api.delete('leases', name, found.metadata.resourceVersion);
    this.forget(name);
    // The holder renewed at the last moment, or another reader was first.
    return !isDeleted && (await this.api.get('leases', name)) !== undefined;
  }
}
