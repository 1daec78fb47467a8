/**
 * A simulated registry: linearizable records with revisions, leases and watches, and every fault that real registries
 * have shown. Its state is one map that changes at moments of virtual time. Only the way to it and back is unreliable.
 *
 * Faults: a host cannot reach it, it is slow, a response is lost after the transaction was committed, a lease is
 * revoked although its owner lives, watches are late, or all data is lost: another registry, empty or with an old
 * backup, takes its place. A lease lapses one TTL after the last keep-alive that arrived, on the registry's clock.
 */

import type { Random } from '../../../rig/random.js';
import type { Revision } from '../../../src/cluster/index.js';
import type { Event, Schedule } from './schedule.js';

export interface Stored {
  readonly revision: number;
  readonly createRevision: number;
  readonly value: unknown;
  readonly lease: number | undefined;
}

export interface RegistryFaults {
  /** Hosts that cannot reach the registry. */
  readonly unreachable: Set<string>;
  /** By host: a further delay of each way. */
  readonly lateMs: Map<string, number>;
  delayMs: number;
  watchDelayMs: number;
  /** The chance that a request is carried out but its response is lost. */
  responseLostChance: number;
}

export type PutOutcome = { readonly kind: 'put'; readonly revision: number } | { readonly kind: 'refused' | 'unknown' };

interface LeaseState {
  readonly ttlMs: number;
  lapse: Event;
}

type Watcher = {
  readonly host: string;
  readonly prefix: string;
  notify(key: string, stored: Stored | undefined): void;
};

export class RegistryModel {
  readonly faults: RegistryFaults = {
    unreachable: new Set(),
    lateMs: new Map(),
    delayMs: 0.5,
    watchDelayMs: 1,
    responseLostChance: 0,
  };
  readonly #records = new Map<string, Stored>();
  readonly #leases = new Map<number, LeaseState>();
  readonly #watchers = new Set<Watcher>();
  #changed: (key: string, value: unknown, replaced: unknown) => void = () => {};
  #revision = 0;
  #changes = 0;
  #lastLease = 0;

  constructor(
    private readonly schedule: Schedule,
    private readonly random: Random,
  ) {}

  /** The number of changes so far. Unlike revisions, it never starts again. */
  get changes(): number {
    return this.#changes;
  }

  /** Reads a record directly, for checks and for founding a cluster. */
  peek(key: string): Stored | undefined {
    return this.#records.get(key);
  }

  /** Calls `changed` at every change, for checks. */
  watchAll(changed: (key: string, value: unknown, replaced: unknown) => void): void {
    const before = this.#changed;
    this.#changed = (...change) => {
      before(...change);
      changed(...change);
    };
  }

  found(key: string, value: unknown): void {
    this.#store(key, value, undefined);
  }

  get(host: string, key: string, done: (stored: Stored | undefined | 'unreachable') => void): void {
    this.#ask(host, () => this.#records.get(key), done);
  }

  list(host: string, prefix: string, done: (found: [string, Stored][] | 'unreachable') => void): void {
    this.#ask(host, () => [...this.#records].filter(([key]) => key.startsWith(prefix)), done);
  }

  put(
    host: string,
    request: { key: string; value: unknown; revision: Revision; guard?: { key: string; revision: Revision } },
    done: (outcome: PutOutcome) => void,
  ): void {
    const apply = (): PutOutcome => {
      const { key, value, revision, guard } = request;
      if ((this.#records.get(key)?.revision ?? 0) !== revision) return { kind: 'refused' };
      if (guard !== undefined && this.#records.get(guard.key)?.createRevision !== guard.revision) {
        return { kind: 'refused' };
      }
      return { kind: 'put', revision: this.#store(key, value, undefined) };
    };
    this.#ask(host, apply, (outcome) => done(outcome === 'unreachable' ? { kind: 'unknown' } : outcome));
  }

  openLease(host: string, ttlMs: number, done: (lease: number | 'unreachable') => void): void {
    this.#ask(
      host,
      () => {
        const id = ++this.#lastLease;
        this.#leases.set(id, { ttlMs, lapse: this.schedule.after(ttlMs, () => this.#lapse(id)) });
        return id;
      },
      done,
    );
  }

  keepAlive(host: string, lease: number, done: (isKept: boolean | 'unreachable') => void): void {
    this.#ask(
      host,
      () => {
        const state = this.#leases.get(lease);
        if (state === undefined) return false;
        state.lapse.isCancelled = true;
        state.lapse = this.schedule.after(state.ttlMs, () => this.#lapse(lease));
        return true;
      },
      done,
    );
  }

  /**
   * Holds a key with a lease. Returns false if another living lease holds it, unless that one has the same incarnation.
   */
  hold(
    host: string,
    request: { lease: number; key: string; value: { readonly incarnation?: string } },
    done: (createRevision: number | false | 'ended' | 'unreachable') => void,
  ): void {
    const { lease, key, value } = request;
    this.#ask(
      host,
      () => {
        if (!this.#leases.has(lease)) return 'ended' as const;
        const held = this.#records.get(key);
        const heldFor = (held?.value as { incarnation?: string } | undefined)?.incarnation;
        const isOther = held !== undefined && held.lease !== lease;
        if (isOther && (heldFor === undefined || heldFor !== value.incarnation)) return false as const;
        // As real leases do: a request of the former holder, a dead process, may still be on its way.
        if (isOther && held.lease !== undefined) this.revoke(held.lease);
        this.#store(key, value, lease);
        return this.#records.get(key)?.createRevision ?? 0;
      },
      done,
    );
  }

  /** Ends the lease that holds this version of a record. */
  endLease(
    host: string,
    held: { key: string; revision: Revision },
    done: (isEnded: boolean | 'unreachable') => void,
  ): void {
    const apply = (): boolean => {
      const { revision, lease } = this.#records.get(held.key) ?? {};
      if (revision !== held.revision || lease === undefined) return false;
      this.revoke(lease);
      return true;
    };
    this.#ask(host, apply, done);
  }

  /** Ends a lease: either its owner gave it up, or, as a fault, it was revoked although the owner lives. */
  revoke(lease: number): void {
    const state = this.#leases.get(lease);
    if (state === undefined) return;
    state.lapse.isCancelled = true;
    this.#lapse(lease);
  }

  get leases(): number[] {
    return [...this.#leases.keys()];
  }

  /** All permanent records. */
  backup(): ReadonlyMap<string, Stored> {
    return new Map([...this.#records].filter(([, { lease }]) => lease === undefined));
  }

  /** Replaces the registry by another one that has only the backup. It has no leases, and its revisions begin again. */
  replace(backup: ReadonlyMap<string, Stored>): void {
    const keys = new Set([...this.#records.keys(), ...backup.keys()]);
    for (const { lapse } of this.#leases.values()) lapse.isCancelled = true;
    this.#leases.clear();
    this.#records.clear();
    for (const [key, stored] of backup) this.#records.set(key, stored);
    this.#revision = Math.max(0, ...[...backup.values()].map(({ revision }) => revision));
    this.#changes++;
    for (const key of keys) this.#tellAll(key, this.#records.get(key));
  }

  /** Reports the current records, and then every change in order, some of them late. */
  watch(host: string, prefix: string, notify: Watcher['notify']): { close(): void } {
    const watcher: Watcher = { host, prefix, notify };
    this.#watchers.add(watcher);
    for (const [key, stored] of this.#records) if (key.startsWith(prefix)) this.#tell(watcher, key, stored);
    return { close: () => this.#watchers.delete(watcher) };
  }

  #store(key: string, value: unknown, lease: number | undefined): number {
    const revision = ++this.#revision;
    this.#changes++;
    const replaced = this.#records.get(key);
    const createRevision = replaced?.createRevision ?? revision;
    const stored: Stored = { revision, createRevision, value: structuredClone(value), lease };
    this.#records.set(key, stored);
    this.#changed(key, stored.value, replaced?.value);
    this.#tellAll(key, stored);
    return revision;
  }

  #lapse(lease: number): void {
    this.#leases.delete(lease);
    for (const [key, stored] of [...this.#records]) {
      if (stored.lease !== lease) continue;
      this.#revision++;
      this.#changes++;
      this.#records.delete(key);
      this.#tellAll(key, undefined);
    }
  }

  #tellAll(key: string, stored: Stored | undefined): void {
    for (const watcher of this.#watchers) if (key.startsWith(watcher.prefix)) this.#tell(watcher, key, stored);
  }

  /** A watcher that was cut off gets the current state once it is back. */
  #tell(watcher: Watcher, key: string, stored: Stored | undefined): void {
    const lateMs = this.faults.lateMs.get(watcher.host) ?? 0;
    this.schedule.after(this.faults.watchDelayMs * (0.5 + this.random.next()) + lateMs, () => {
      if (!this.#watchers.has(watcher)) return;
      if (this.faults.unreachable.has(watcher.host)) {
        this.schedule.after(100, () => this.#tell(watcher, key, this.#records.get(key)));
        return;
      }
      const now = this.#records.get(key);
      // Intermediate versions may be skipped, but the order never changes.
      watcher.notify(key, now?.revision === stored?.revision ? stored : now);
    });
  }

  #ask<T>(host: string, apply: () => T | 'unreachable', done: (response: T | 'unreachable') => void): void {
    const delay = (): number => this.faults.delayMs * (0.5 + this.random.next()) + (this.faults.lateMs.get(host) ?? 0);
    this.schedule.after(delay(), () => {
      if (this.faults.unreachable.has(host)) {
        this.schedule.after(500, () => done('unreachable'));
        return;
      }
      const response = apply();
      const isLost = this.random.chance(this.faults.responseLostChance);
      this.schedule.after(delay(), () => done(isLost || this.faults.unreachable.has(host) ? 'unreachable' : response));
    });
  }
}
