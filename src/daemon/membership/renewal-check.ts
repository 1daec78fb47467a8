/**
 * Tries renewed certificates on the other members. Open links keep the old ones, so a member that trusts other
 * authorities would otherwise show only at the next restart. The renewal stays in use: when all nodes get a new
 * authority at about the same time, one of them has to be first.
 */
import type { MemberRecord } from '../../cluster/index.js';
import type { Certificates } from '../auth/certificates.js';
import { type Prober, probeMember } from './probe.js';

export class RenewalCheck {
  /** Members that have accepted the last renewal; undefined before the first one. */
  #accepted: Set<string> | undefined;
  readonly #failures = new Map<string, string>();
  #isLooking = false;

  constructor(
    private readonly certificates: Certificates,
    private readonly prober: Prober,
  ) {
    certificates.follow(() => {
      this.#accepted = new Set([prober.self.name]);
    });
  }

  /** Takes the live members. Never rejects. */
  async look(members: readonly MemberRecord[]): Promise<void> {
    const accepted = this.#accepted;
    if (accepted === undefined || this.#isLooking) return;
    this.#isLooking = true;
    await Promise.all(members.filter(({ name }) => !accepted.has(name)).map((member) => this.#ask(member, accepted)));
    this.#isLooking = false;
    const names = members.map(({ name }) => name).filter((name) => this.#failures.has(name));
    const why = names.map((name) => this.#failures.get(name))[0];
    this.certificates.whyPeersRefuse =
      why && `the renewed certificates fail with ${names.join(', ')} (${why}); give all nodes the same --tls-ca`;
  }

  async #ask(member: MemberRecord, accepted: Set<string>): Promise<void> {
    const response = await probeMember(this.prober, member, undefined, (why) => {
      if (why.startsWith('TLS')) this.#failures.set(member.name, why);
    });
    if (typeof response === 'string') return;
    accepted.add(member.name);
    this.#failures.delete(member.name);
  }
}
