/**
 * Makes a node step aside if it reaches the registry but is cut off from most other members, in either direction
 * (docs/internals/replication.md, rule 29). Its lease would otherwise keep it the leader of slots that it cannot serve.
 *
 *   most links broken for some seconds ─▶ takes no writes, ends its lease ─▶ away ─▶ asks for a lease again
 *
 * Every node reports the members that it cannot reach, and judges only itself. So no node evicts another, and a
 * coordinator that is cut off loses its role with its lease. A report counts against both ends of the link: a node that
 * reaches nobody has only broken links, and each of the others has one.
 *
 * A link is broken at once if both ends agree: one gets no responses, and the other receives nothing. A node that is
 * paused agrees to nothing, and one on a full link receives bytes. Failed dials need no agreement, and take longer.
 *
 * All that needs the registry to carry the reports. A node whose lease is renewed while its own report does not come
 * back (echo.ts) can neither agree nor see the others agree, so it goes by what it measures itself.
 *
 * The node comes back like any other, when the coordinator's probe reaches it. It waits longer after each time, because
 * the coordinator may reach it although most others do not.
 */

import { backoffMs } from '../../protocol/index.js';
import { confirmationMs } from '../health/timeouts.js';
import { type AliveRecord, type EpochRecord, participantsOf } from '../records.js';
import type { ClusterReport } from '../worker/env.js';
import { Echo } from './echo.js';
import type { ControlEnv } from './env.js';
import type { Member } from './member.js';
import { Silence } from './silence.js';

/** Reports of a node that has just restarted are outdated for up to two seconds. */
const CONFIRM_MS = 4_000;
const ASIDE_FIRST_MS = 5_000;
const ASIDE_MS_MAX = 300_000;
/** If no coordinator has declared the node away by then, plus a lease's life, stepping aside helps nobody. */
const UNNOTICED_MS_MAX = 30_000;

export interface Links {
  readonly current: EpochRecord;
  readonly alive: ReadonlyMap<string, AliveRecord>;
  readonly rf: number;
}

/**
 * The member that should step aside, if any. It must be cut off from most others, the rest must be a majority, and
 * every slot must keep a copy without it. One goes at a time.
 */
export function memberCutOff(links: Links, mustAgree = false): string | undefined {
  const { alive } = links;
  if (![...alive.values()].some(({ unreachable, unheard }) => unreachable?.length || unheard)) return undefined;
  const present = presentIn(links);
  const says = (name: string, list: 'unreachable' | 'unanswered' | 'unheard', of: string): boolean =>
    alive.get(name)?.[list]?.includes(of) === true;
  const fails = (from: string, to: string): boolean =>
    (says(from, 'unanswered', to) && says(to, 'unheard', from)) || (!mustAgree && says(from, 'unreachable', to));
  const brokenLinksOf = (name: string): number => present.filter((one) => fails(name, one) || fails(one, name)).length;
  const cutOff = present.filter((name) => 2 * brokenLinksOf(name) > present.length - 1);
  const [first] = cutOff;
  if (first === undefined || 2 * cutOff.length >= present.length) return undefined;
  return keepsCopiesWithout(first, links) ? first : undefined;
}

/**
 * Whether a node should step aside by its own report alone. Missing responses count only if each new link stalls: on
 * a full link they are late too.
 */
export function isCutOffByOwnReport(
  name: string,
  report: Pick<ClusterReport, 'unreachable' | 'unheard' | 'stalled'>,
  links: Links,
): boolean {
  const { unreachable, unheard = [], stalled = [] } = report;
  const own = links.alive.get(name);
  if (own === undefined) return false;
  const alive = new Map(links.alive).set(name, { ...own, unreachable: [...unreachable, ...unheard, ...stalled] });
  return memberCutOff({ ...links, alive }) === name;
}

/**
 * A node that is cut off from the registry too cannot report its links there. It has no lease then, so the coordinator
 * probes it, and its response must show that it reaches most of these members. Empty if that is not asked of it.
 */
export function peersToReach(name: string, links: Links): readonly string[] {
  const present = links.alive.has(name) ? [] : presentIn(links);
  return present.length > 1 && keepsCopiesWithout(name, links) ? present : [];
}

/** The members that this one responds to, but whose links from it bring nothing. They know that before it does. */
export function peersDeafTo(name: string, { alive }: Links): readonly string[] {
  const deaf = [...alive.values()].filter(
    ({ unheard, unanswered }) => unheard?.includes(name) && !unanswered?.includes(name),
  );
  return deaf.map((record) => record.name);
}

/** Whether most present members get no responses from this one. */
export function isSilentToMost(name: string, links: Links): boolean {
  const others = presentIn(links).filter((other) => other !== name);
  return 2 * others.filter((other) => links.alive.get(other)?.unanswered?.includes(name)).length > others.length;
}

function presentIn({ current, alive }: Links): string[] {
  const names = participantsOf(current).map(({ name }) => name);
  return names.filter((name) => alive.has(name) && !current.away.includes(name)).sort();
}

function keepsCopiesWithout(member: string, links: Links): boolean {
  const { base, gone, bypassed } = links.current;
  const returning = links.current.returning.filter((name) => !bypassed?.includes(name));
  const present = presentIn(links);
  const holders = base.filter(({ name }) => !gone.includes(name));
  const lacking = holders.filter(({ name }) => name === member || !present.includes(name) || returning.includes(name));
  return lacking.length < Math.min(links.rf, holders.length);
}

export interface CutOffParts {
  readonly self: string;
  readonly ttlMs: number;
  readonly member: Pick<Member, 'copies' | 'hasLease' | 'isListed' | 'giveUpLease' | 'stepAside'>;
  /** The newest epoch that this node knows, also from a peer, shows it as away. */
  readonly isKnownAway: () => boolean;
}

// Stryker disable all: the rest is no pure decision.
export class CutOff {
  /** The node has stepped aside, and has not been taken back yet. */
  isOut = false;
  readonly #confirmation = new Silence();
  readonly #echo = new Echo();
  #calmLooks = 0;
  /** When the node last stepped aside, and for how long at least. */
  #last: { readonly atMs: number; readonly forMs: number; readonly repeats: number } | undefined;
  #isAside = false;

  constructor(
    private readonly env: ControlEnv,
    private readonly parts: CutOffParts,
  ) {}

  /** Called at every tick. */
  look(links: Links): void {
    const { self } = this.parts;
    const nowMs = this.env.monoMs();
    const { current } = links;
    const isPresent = !current.away.includes(self) && participantsOf(current).some(({ name }) => name === self);
    const isCutOff = !this.#isAside && memberCutOff(links) === self;
    const cutOffMs = this.#confirmation.look(isCutOff ? this.#calmLooks : ++this.#calmLooks, nowMs);
    const isAgreed = isCutOff && memberCutOff(links, true) === self;
    const isConfirmed = cutOffMs >= (isAgreed ? confirmationMs(this.parts.ttlMs) : CONFIRM_MS);
    if (this.#isCutOffUnreported(links, nowMs) || isConfirmed) this.#stepAside(nowMs);
    else if (!this.#isAside) this.isOut &&= !isPresent;
    else if (this.#mayReturn(links, isPresent, nowMs)) this.#setAside(false);
    this.#endUnconfirmedLease(links);
  }

  /**
   * Renewals may reach the registry although their responses are dropped, and nobody probes a node with a lease. The
   * node does not step aside, since the registry may be down for all.
   */
  #endUnconfirmedLease(links: Links): void {
    const { self, member } = this.parts;
    const { stalling } = member.copies;
    if (stalling === undefined || member.hasLease || !member.isListed) return;
    if (isCutOffByOwnReport(self, { unreachable: stalling }, links)) member.giveUpLease();
  }

  /** A lease that holds for its whole life after a report was renewed, so others can declare the node away. */
  #isCutOffUnreported(links: Links, nowMs: number): boolean {
    const { self, ttlMs, member, isKnownAway } = this.parts;
    const { copies: own, hasLease } = member;
    if (this.#echo.look({ own, echoed: links.alive.get(self), hasLease }, nowMs) < ttlMs) return false;
    // Nobody links to a node that is away.
    return !isKnownAway() && isCutOffByOwnReport(self, own, links);
  }

  #stepAside(nowMs: number): void {
    const last = this.#last;
    const isAgain = last !== undefined && nowMs - last.atMs < 2 * ASIDE_MS_MAX;
    const repeats = isAgain ? last.repeats + 1 : 0;
    this.#last = { atMs: nowMs, repeats, forMs: backoffMs(repeats, { firstMs: ASIDE_FIRST_MS, msMax: ASIDE_MS_MAX }) };
    this.isOut = true;
    this.env.log('cut-off', {});
    this.#setAside(true);
  }

  /** The coordinator's probe tests only inbound connections, so this node tests its outbound ones. */
  #mayReturn(links: Links, isPresent: boolean, nowMs: number): boolean {
    const { atMs = 0, forMs = 0 } = this.#last ?? {};
    if (isPresent) return nowMs - atMs >= UNNOTICED_MS_MAX + this.parts.ttlMs;
    if (nowMs - atMs < forMs) return false;
    // A node that was given up has no links, and is tested like any newcomer (ways-out.ts).
    if (!links.current.away.includes(this.parts.self)) return true;
    const { unreachable, unanswered = [] } = this.parts.member.copies;
    return ![...unreachable, ...unanswered].some((name) => links.alive.has(name));
  }

  #setAside(isAside: boolean): void {
    this.#isAside = isAside;
    this.parts.member.stepAside(isAside);
  }
}
