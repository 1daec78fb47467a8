/**
 * Ends the lease of a killed node early, so that failover does not wait for its TTL (docs/internals/replication.md,
 * rule 27).
 *
 *   link lost ─▶ port refuses ─▶ named in `suspects` ─▶ no rebuttal ─▶ port still refuses ─▶ lease ended
 *
 * A refused connection does not prove a death: a firewall may reject it, the only worker may be restarting, or the node
 * may listen elsewhere by now. In all these cases a primary process runs and reaches the registry. So a witness first
 * names the suspect in its own alive record. A living suspect sees that and rewrites its record, which keeps its lease.
 * The lease is ended only if the suspect's record is still the version that the witness knew.
 *
 * This decides nothing about the topology. The coordinator treats the lease like one that lapsed, and probes the node
 * itself. The coordinator's record is held by the same lease, so a killed coordinator is replaced as quickly.
 *
 * Nodes whose record has no `rebuttals` cannot respond to a suspicion, and always keep their lease for its TTL.
 */

import { PROBE_MS_MIN } from '../health/timeouts.js';
import { type AliveRecord, aliveKey, type MemberRecord } from '../records.js';
import type { Revision } from '../registry.js';
import type { ControlEnv } from './env.js';
import type { Member } from './member.js';

/** Nodes that watch each member. Several, because nodes die together; not all, because each one writes a record. */
const WITNESSES = 3;
/** A killed node's workers end one after the other, and the kernel closes their listening sockets a moment later. */
const PROBE_TRIES = 10;
const PROBE_PAUSE_MS = 50;
/** Time for a suspect's primary process to be scheduled. The registry's own delay is measured, and comes on top. */
const REBUTTAL_MS = 150;
/** A rebuttal takes as long as the suspicion took: a write and a watch. It is given twice that. */
const REGISTRY_DELAYS = 2;

export interface RefusalsParts {
  readonly self: string;
  readonly member: Pick<Member, 'suspect' | 'rebut'>;
  /** The alive record of every node that has a lease. */
  readonly alive: ReadonlyMap<string, AliveRecord>;
  /** Undefined for a node that takes no part in the epoch, or is away. */
  readonly presentMember: (name: string) => MemberRecord | undefined;
}

/** One outage of the link to a peer. It leads to at most one suspicion, so a lasting firewall rule costs no more. */
interface Outage {
  readonly name: string;
  suspicion?: Suspicion | undefined;
}

interface Suspicion {
  /** The version of the suspect's alive record. */
  readonly revision: Revision;
  readonly raisedAtMs: number;
  /** The registry's watch has reported the suspicion, so the suspect can see it too. */
  isPublished: boolean;
}

export class Refusals {
  readonly #outages = new Map<string, Outage>();
  /** Revision of each alive record. */
  readonly #revisions = new Map<string, Revision>();

  constructor(
    private readonly env: ControlEnv,
    private readonly parts: RefusalsParts,
  ) {}

  /** Takes the peers whose links have ended and could not be opened again. */
  onLostPeers(names: readonly string[]): void {
    for (const outage of this.#outages.values()) {
      if (names.includes(outage.name)) continue;
      this.#outages.delete(outage.name);
      this.#withdraw(outage);
    }
    for (const name of names) {
      if (this.#outages.has(name) || !this.#isWitnessOf(name)) continue;
      const outage = { name };
      this.#outages.set(name, outage);
      this.#examine(outage, PROBE_TRIES);
    }
  }

  /** Takes a version of an alive record; revision 0: the record is gone. */
  onAlive(name: string, revision: Revision): void {
    this.#revisions.set(name, revision);
    const outage = this.#outages.get(name);
    if (outage?.suspicion !== undefined && outage.suspicion.revision !== revision) this.#withdraw(outage);
    const { self, alive, member } = this.parts;
    const suspects = alive.get(name)?.suspects ?? [];
    if (name === self) for (const suspect of suspects) this.#awaitRebuttal(this.#outages.get(suspect));
    else if (suspects.includes(self)) member.rebut(name);
  }

  close(): void {
    this.#outages.clear();
  }

  /** A member's witnesses are the members that follow it in the order of names. */
  #isWitnessOf(name: string): boolean {
    const { self, alive, presentMember } = this.parts;
    const takesPart = (one: string) => alive.get(one)?.rebuttals !== undefined && presentMember(one) !== undefined;
    const names = [...alive.keys()].filter(takesPart).sort();
    const at = names.indexOf(name);
    return at >= 0 && [...names.slice(at + 1), ...names.slice(0, at)].slice(0, WITNESSES).includes(self);
  }

  #examine(outage: Outage, triesLeft: number): void {
    const revision = this.#revisions.get(outage.name);
    this.#probe(outage, (isRefused) => {
      if (isRefused && revision !== undefined && revision === this.#revisions.get(outage.name)) {
        this.env.log('suspect', { member: outage.name });
        outage.suspicion = { revision, raisedAtMs: this.env.monoMs(), isPublished: false };
        this.#publish();
      } else if (triesLeft > 1) {
        this.env.setTimer(PROBE_PAUSE_MS, () => this.#examine(outage, triesLeft - 1));
      }
    });
  }

  #awaitRebuttal(outage: Outage | undefined): void {
    const suspicion = outage?.suspicion;
    if (outage === undefined || suspicion === undefined || suspicion.isPublished) return;
    suspicion.isPublished = true;
    const waitMs = REBUTTAL_MS + REGISTRY_DELAYS * (this.env.monoMs() - suspicion.raisedAtMs);
    this.env.setTimer(waitMs, () => {
      if (outage.suspicion === suspicion) this.#probe(outage, (isRefused) => this.#conclude(outage, isRefused));
    });
  }

  #conclude(outage: Outage, isRefused: boolean): void {
    const { name, suspicion } = outage;
    if (suspicion === undefined || !isRefused) {
      this.#withdraw(outage);
      return;
    }
    this.env.endLease({ key: aliveKey(name), revision: suspicion.revision }, (isEnded) => {
      if (isEnded === true) this.env.log('lease-ended', { member: name });
      this.#withdraw(outage);
    });
  }

  /** Calls back only while the outage lasts and the peer may be suspected. */
  #probe(outage: Outage, done: (isRefused: boolean) => void): void {
    const { name } = outage;
    const isOpen = () => this.#outages.get(name) === outage && this.parts.alive.get(name)?.rebuttals !== undefined;
    const member = this.parts.presentMember(name);
    if (member === undefined || !isOpen()) return;
    this.env.probe(member, PROBE_MS_MIN, (result) => {
      if (isOpen()) done(result === 'refused');
    });
  }

  #withdraw(outage: Outage): void {
    if (outage.suspicion === undefined) return;
    outage.suspicion = undefined;
    this.#publish();
  }

  #publish(): void {
    const suspected = [...this.#outages.values()].filter(({ suspicion }) => suspicion !== undefined);
    this.parts.member.suspect(suspected.map(({ name }) => name));
  }
}
