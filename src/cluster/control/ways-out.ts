/**
 * Tests whether a node that wants to join can dial the members (docs/internals/replication.md, rule 29). The
 * coordinator's probe tests only the other direction. Members close the connections of a non-member, so only the
 * opening of a connection tells a firewall from that refusal. One cut link is too many: the node would share slots with
 * that member, and they would miss a copy.
 */

import type { MemberRecord } from '../records.js';
import type { ControlEnv } from './env.js';

/** TCP sends a lost SYN again after 1 s and after 3 s, so a full or lossy link passes. */
const DIAL_MS_MAX = 4_000;
const REDIAL_MS = 1_000;

interface Dial {
  /** That of the last attempt that has ended. */
  result: 'unknown' | 'open' | 'failed';
  dueAtMs: number;
}

export class WaysOut {
  #members: readonly MemberRecord[] = [];
  /** By address. */
  #dials = new Map<string, Dial>();

  constructor(
    private readonly env: Pick<ControlEnv, 'connects' | 'monoMs'>,
    private readonly onResult: () => void,
  ) {}

  /** For the alive record, whose field of this name explains the values. */
  get undialled(): readonly string[] | undefined {
    const having = (result: Dial['result']): string[] =>
      this.#members.filter(({ address }) => this.#dials.get(address)?.result === result).map(({ name }) => name);
    return having('open').length === this.#members.length ? undefined : having('failed');
  }

  /** Dials these members until all were reached, and forgets all others. */
  test(members: readonly MemberRecord[]): void {
    const known = this.#dials;
    this.#members = members;
    this.#dials = new Map(
      members.map(({ address }) => [address, known.get(address) ?? { result: 'unknown', dueAtMs: 0 }]),
    );
    for (const member of members) this.#dial(member, this.#dials.get(member.address) as Dial);
  }

  #dial(member: MemberRecord, dial: Dial): void {
    const nowMs = this.env.monoMs();
    if (nowMs < dial.dueAtMs) return;
    dial.dueAtMs = Number.POSITIVE_INFINITY;
    this.env.connects(member, DIAL_MS_MAX, (isOpen) => {
      dial.result = isOpen ? 'open' : 'failed';
      if (!isOpen) dial.dueAtMs = nowMs + REDIAL_MS;
      this.onResult();
    });
  }
}
