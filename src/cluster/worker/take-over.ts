/**
 * Failover, or take-over: how a node begins to lead a slot whose leader is gone (docs/internals/replication.md, rule
 * 15).
 *
 * The intuition. Every write that a quorum acknowledged is on Q of the W nodes that could acknowledge it. So among any
 * W - Q + 1 of them that were in sync, at least one has the write. The new leader asks all of them, in its own epoch.
 * They answer only when they have adopted that epoch, and so take nothing from the former leader any more. Each sends
 * its items, and then says for which slots it was in sync (pulls.ts). Versions decide which item is newer; nothing else
 * is compared. Items from nodes that were not in sync are used like all others, but their answers do not count. Nor do
 * the answers of copies whose row another node has left, unless the leader said afterwards that they have everything
 * (heartbeats.ts): the W nodes of that time are not the nodes that are asked now.
 *
 * How much it asks for. If this node was in sync, it lacks only writes that the former leader had under way. The former
 * leader's heartbeats said up to which moment there were none, so only younger items are needed: some thousand of a
 * million. If this node was not in sync, it asks for everything.
 *
 * Which nodes it asks. Everybody in the slot's row now, and everybody in it under the former leader. With two copies, a
 * node that was in sync is enough by itself. Then it asks only the nodes of the former row, because one of them may
 * have a `one` write that no other node has. It does not wait for stand-ins that are new in the row: they have nothing
 * to add. If the answers are not enough, it also asks the nodes that stood in since the best copy was complete, and
 * hides the items that may be stale (recovery.ts).
 *
 * When it ends. With enough answers, as soon as everybody has answered; silent nodes get a second, and the former
 * leader also its round trips. Without enough answers, a node that was in sync waits for present members as long as a
 * lease lasts. A slow link that still carries data gets longer, and that of the former leader even with enough answers:
 * its writes at `one` are still on their way. Then `serve` goes on and reports that acknowledged writes may be missing,
 * while `fence` waits.
 * If all nodes that could know have answered, there is nothing to wait for. Members that were given up for dead are not
 * waited for. With enough answers, neither is a resting member that has stopped. With nobody left to ask, absent
 * members get a second to return. That second runs on through later epochs, while a node that is asked again gets its
 * whole time again.
 *
 * No quorum is served for a while (MERGING) if quorum writes may be missing, until a majority was asked. The same holds
 * in clusters of four copies and more, where the merged items may be on too few nodes for a majority, until catch-up
 * has brought them there.
 */
import assert from 'node:assert';
import { backoffMs } from '../../protocol/index.js';
import { type SlotBits, SlotFlag, SlotState } from '../../store/index.js';
import { TAKE_OVER_MS_MIN, takeOverMs } from '../health/timeouts.js';
import { mayBeAsked } from '../records.js';
import type { WorkerEnv } from './env.js';
import type { History, Voters } from './history.js';
import type { Holdings } from './holdings.js';
import type { Layout } from './layout.js';
import type { LinkMeters } from './link-meters.js';
import type { Merges } from './merges.js';
import { type Answer, epochFrame, type PullAnswer, pullFrame, readPullAnswer } from './peer-frames.js';
import type { Peers } from './peers.js';
import {
  addSlot,
  bothBits,
  countSlots,
  filterSlots,
  hasSlot,
  isNoSlot,
  noSlots,
  slotsOf,
  withoutBits,
} from './slot-bits.js';
import type { Survey } from './survey.js';

/** Longest time between two ticks that counts as waiting: a paused process cannot receive responses. */
const WATCHED_MS_MAX = 300;
/** The first pause is short: a node that does not know the epoch yet learns of it in a moment, and requests wait. */
const RETRY_FIRST_MS = 10;
const RETRY_MS_MAX = 100;
/** The request or the items wait behind the data of a full link: 13 s for 16 MiB at 10 Mbit/s. */
const SLOW_LINK_LEASES = 10;
const MERGING_FROM_COPIES = 4;

/** One peer, asked for one portion of a run's slots. */
interface Ask {
  readonly number: number;
  readonly sinceMs: number;
  /** The peer was in the row of an earlier epoch only, so its answer does not count as in sync. */
  readonly isOfPast: boolean;
  slots: SlotBits;
  isUnderWay: boolean;
  isAnswered: boolean;
  askAtMs: number;
  failures: number;
}

/** What the take-over of one slot waits for. */
interface Claim {
  /** Answers that are still to come. */
  waiting: number;
  /** Answers so far from nodes that were in sync, and how many of them are wanted. */
  inSync: number;
  readonly wanted: number;
  readonly isSelfInSync: boolean;
  /** The nodes whose answers count for that; empty: all. A receiver in sync may lack what the old row acknowledged. */
  readonly voters: readonly number[];
  /** Those of them that stood in for a bypassed member. */
  readonly standIns: readonly number[];
  /** All nodes that could know of acknowledged writes are asked. */
  readonly isEverybody: boolean;
  /**
   * Answers still to come from the two nodes between which the slot is handed over. One of them may lead the slot
   * already, so no take-over ends without their answers.
   */
  partners: number;
  /**
   * Responses still needed from the replica set after the membership change. They count whatever the node's state: if
   * its acknowledgement counted, it was in sync. A node that has lost its memory since counts only once it is in sync.
   */
  comingWanted: number;
  readonly coming: readonly number[];
  /** The epoch in which those nodes could acknowledge writes. */
  readonly comingEpoch: number;
}

/** A slot's claim before any answer, and the peers to ask. */
interface Plan {
  readonly claim: Readonly<Claim>;
  readonly others: readonly number[];
}

/** Slots whose take-over began together. */
interface Run {
  readonly layout: Layout;
  readonly hasDemoted: boolean;
  readonly startedAtMs: number;
  /** When the last tick was, and for how long this process has waited for answers. */
  lookedAtMs: number;
  waitedMs: number;
  readonly asks: Ask[];
  /** Slots that are not finished yet. */
  slots: SlotBits;
  readonly claims: ReadonlyMap<number, Claim>;
  /** By slot, how long its take-over has waited in earlier epochs. */
  readonly earlierMs: ReadonlyMap<number, number>;
}

const waitedMsOf = ({ earlierMs, waitedMs }: Run, slot: number): number => (earlierMs.get(slot) ?? 0) + waitedMs;

const isAmong = (voters: readonly number[], number: number): boolean => voters.length === 0 || voters.includes(number);

export class TakeOvers {
  #runs: Run[] = [];
  /** The runs that the last reset() has ended, until the next tick begins their slots again. */
  #ended: readonly Run[] = [];
  /** Slots have become MERGING. Their quorums wait for catch-up, which should therefore not wait for a tick. */
  isCatchUpDue = false;

  constructor(
    private readonly env: WorkerEnv,
    private readonly peers: Peers,
    private readonly merges: Merges,
    private readonly holdings: Holdings,
    private readonly links: LinkMeters,
  ) {}

  /** Begins anew with all slots: in another epoch other answers count, or another worker is the steward. */
  reset(): void {
    this.#ended = this.#runs;
    this.#runs = [];
  }

  /** Begins the take-over of slots that need one, and goes on with those under way. */
  tick(survey: Survey, history: History): void {
    let slots = survey.sets.inState(SlotState.TAKING_OVER);
    for (const run of this.#runs) slots = withoutBits(slots, run.slots);
    if (!isNoSlot(slots)) {
      this.#runs.push(this.#begin(survey, history, slots));
      this.env.log('take-over', { epoch: survey.layout.epoch, slots: countSlots(slots) });
    }
    this.#ended = [];
    this.#goOn();
  }

  /** Asks the nodes that can be asked, and finishes slots that have their answers. */
  #goOn(): void {
    const nowMs = this.env.monoMs();
    for (const run of this.#runs) {
      run.waitedMs += Math.min(nowMs - run.lookedAtMs, WATCHED_MS_MAX);
      run.lookedAtMs = nowMs;
    }
    for (const run of this.#runs) {
      for (const ask of run.asks) this.#ask(run, ask);
      this.#finish(run);
    }
    this.#runs = this.#runs.filter(({ slots }) => !isNoSlot(slots));
  }

  #begin({ layout, sets }: Survey, history: History, slots: SlotBits): Run {
    const detached = sets.flagged(SlotFlag.DETACHED);
    const { heldUntilMs } = this.env.native.reigns();
    const claims = new Map<number, Claim>();
    const asks: Ask[] = [];
    const { members } = layout.view;
    this.merges.recovery.begin(layout, slots, (slot) => {
      const { epoch, comingRow } = history.votersBefore(layout, slot);
      return { epoch, voters: comingRow };
    });
    // Writes wait for this loop, which is not compiled yet. Slots with the same rows share one plan.
    const plans: Map<Voters, Plan>[] = [];
    for (const slot of slotsOf(slots)) {
      const voters = history.votersBefore(layout, slot);
      const isSelfInSync = hasSlot(detached, slot);
      const kind = 2 * (layout.installation.rowOf[slot] as number) + Number(isSelfInSync);
      plans[kind] ??= new Map();
      const plan = plans[kind].get(voters) ?? this.#plan(layout, slot, voters, isSelfInSync);
      plans[kind].set(voters, plan);
      const claim = { ...plan.claim };
      if (claim.comingWanted > 0 && this.#vouches(claim, slot, this.env.self.number, isSelfInSync))
        claim.comingWanted--;
      claims.set(slot, claim);
      const sinceMs = isSelfInSync ? (heldUntilMs[slot] as number) : 0;
      for (const number of plan.others) addSlot(this.#planned(asks, { number, sinceMs, isOfPast: false }).slots, slot);
    }
    const nowMs = this.env.monoMs();
    const hasDemoted = members.some(({ isDemoted }) => isDemoted);
    const earlierMs = new Map<number, number>();
    for (const run of this.#ended) for (const slot of slotsOf(run.slots)) earlierMs.set(slot, waitedMsOf(run, slot));
    return { layout, hasDemoted, startedAtMs: nowMs, lookedAtMs: nowMs, waitedMs: 0, asks, slots, claims, earlierMs };
  }

  #plan(layout: Layout, slot: number, voters: Voters, isSelfInSync: boolean): Plan {
    const { row: rowBefore, comingRow: coming, epoch: comingEpoch, standIns = [] } = voters;
    const { members, rf, next } = layout.view;
    const self = this.env.self.number;
    const couldAcknowledge = rowBefore.length || Math.max(rf, layout.votersIn(slot).length);
    const wanted = Math.max(1, couldAcknowledge - layout.quorum + 1);
    const isSelfEnough = isSelfInSync && wanted === 1 && rowBefore.length > 0 && next === undefined;
    const asked = new Set([...(isSelfEnough ? [] : layout.presentIn(slot)), ...rowBefore, ...coming]);
    const isPeer = (number: number): boolean =>
      number !== self && members.some((member) => member.number === number && mayBeAsked(member));
    const others = [...asked].filter(isPeer);
    const isAsked = (number: number): boolean =>
      number === self || others.includes(number) || members.every((member) => member.number !== number);
    const claim = {
      waiting: others.length,
      inSync: Number(isSelfInSync && isAmong(rowBefore, self)),
      wanted,
      isSelfInSync,
      voters: rowBefore,
      standIns,
      isEverybody: rowBefore.every(isAsked) && layout.baseRow(slot).every(isAsked),
      partners: others.filter((number) => layout.isPartner(slot, number)).length,
      comingWanted: Math.max(0, coming.length - layout.quorum + 1),
      coming,
      comingEpoch,
    };
    return { claim, others };
  }

  /** Whether a node's answer counts for the replica set after the membership change. */
  #vouches(claim: Pick<Claim, 'coming' | 'comingEpoch'>, slot: number, number: number, isInSync: boolean): boolean {
    if (!claim.coming.includes(number)) return false;
    return isInSync || !this.merges.recovery.hasForgotten(number, slot, claim.comingEpoch);
  }

  #planned(asks: Ask[], { number, sinceMs, isOfPast }: Pick<Ask, 'number' | 'sinceMs' | 'isOfPast'>): Ask {
    let ask = asks.find((planned) => planned.number === number && planned.sinceMs === sinceMs);
    if (ask === undefined) {
      const slots = noSlots(this.env.arena.slots);
      ask = {
        number,
        sinceMs,
        isOfPast,
        slots,
        isUnderWay: false,
        isAnswered: false,
        askAtMs: 0,
        failures: 0,
      };
      asks.push(ask);
    }
    return ask;
  }

  #ask(run: Run, ask: Ask): void {
    const isLinked = this.peers.linkTo(ask.number) !== undefined;
    if (ask.isUnderWay || ask.isAnswered || !isLinked || this.env.monoMs() < ask.askAtMs) return;
    // This node refuses items of a slot that another node leads by now, and one refused item fails the whole answer.
    ask.slots = bothBits(ask.slots, run.slots);
    ask.isAnswered = isNoSlot(ask.slots);
    if (ask.isAnswered) return;
    ask.isUnderWay = true;
    const { sinceMs, slots } = ask;
    const frame = pullFrame({ epoch: run.layout.epoch, sinceMs, slots });
    this.peers.ask(ask.number, frame, (answer) => this.#onAnswer(run, ask, answer));
  }

  #onAnswer(run: Run, ask: Ask, given: Answer): void {
    assert(ask.isUnderWay, "rule 15: a node's answer counts once");
    ask.isUnderWay = false;
    const answer = readPullAnswer(given, ask.slots);
    const request = { epoch: run.layout.epoch, sinceMs: ask.sinceMs, slots: ask.slots };
    if (!this.#runs.includes(run)) {
      // A large store may answer after its slots are served. Quorums would otherwise wait for all of its items.
      const isLate = answer !== undefined && isNoSlot(run.slots) && run.layout.epoch === this.env.arena.epoch();
      if (isLate) this.merges.pulled(ask.number, request, answer);
      return;
    }
    if (answer === undefined) {
      this.#askLater(ask);
      return;
    }
    ask.isAnswered = true;
    this.merges.pulled(ask.number, request, answer);
    if (ask.isOfPast) for (const slot of slotsOf(ask.slots)) (run.claims.get(slot) as Claim).waiting--;
    else this.#count(run, ask, answer);
    this.#goOn();
  }

  #count(run: Run, ask: Ask, answer: PullAnswer): void {
    for (const slot of slotsOf(ask.slots)) {
      const claim = run.claims.get(slot) as Claim;
      claim.waiting--;
      if (run.layout.isPartner(slot, ask.number)) claim.partners--;
      const isInSync = hasSlot(answer.slotsInSync, slot);
      if (isInSync ? isAmong(claim.voters, ask.number) : this.#completes(run, slot, ask.number)) claim.inSync++;
      // The former leader has all that it acknowledged, so the answer of a slow copy is not needed.
      const hasLed = isInSync && ask.number === claim.voters[0] && claim.coming.length === 0;
      if (hasLed && run.hasDemoted) claim.inSync = Math.max(claim.inSync, claim.wanted);
      if (claim.comingWanted > 0 && this.#vouches(claim, slot, ask.number, isInSync)) claim.comingWanted--;
      assert(claim.waiting >= 0 && claim.partners >= 0, 'rule 15: only answers of nodes that were asked count');
    }
    this.#yield(run, ask.number, bothBits(bothBits(run.slots, ask.slots), answer.slotsLed));
    this.#tellInherited(run, ask, answer.slotsInSync);
    const sinceMs = Math.min(ask.sinceMs, answer.heldUntilMs);
    if (sinceMs > 0) this.holdings.add(ask.number, { slots: bothBits(ask.slots, answer.slotsInSync), sinceMs });
  }

  /** Whether a stand-in has every write that it acknowledged in a bypass. This node has all older ones (rule 71). */
  #completes({ layout, claims }: Run, slot: number, number: number): boolean {
    const { isSelfInSync, standIns, comingEpoch } = claims.get(slot) as Claim;
    if (!isSelfInSync || !standIns.includes(number) || !layout.isPresent(number)) return false;
    return !this.merges.recovery.hasForgotten(number, slot, comingEpoch);
  }

  /**
   * Tells a peer that this node has its writes, because clients may still wait there for acknowledgements. This is
   * possible only before this node serves the slot: a later write of its own may already be based on an older value.
   */
  #tellInherited(run: Run, ask: Ask, slotsInSync: SlotBits): void {
    const slots = bothBits(bothBits(run.slots, ask.slots), slotsInSync);
    if (!isNoSlot(slots)) this.peers.ask(ask.number, epochFrame('INHERITED', run.layout.epoch, slots));
  }

  #askLater(ask: Ask): void {
    const pauseMs = backoffMs(ask.failures++, { firstMs: RETRY_FIRST_MS, msMax: RETRY_MS_MAX });
    ask.askAtMs = this.env.monoMs() + pauseMs;
    // A timer may fire a little before the clock says so. The next try would then wait for a tick.
    this.env.later(pauseMs + 1, () => this.#goOn());
  }

  /** Leaves slots to another node, which was given them before this node began to take them over. */
  #yield(run: Run, number: number, slots: SlotBits): void {
    if (isNoSlot(slots)) return;
    this.env.native.yield(number, run.layout.epoch, slots);
    run.slots = withoutBits(run.slots, slots);
    this.env.log('yielded', { epoch: run.layout.epoch, to: number, slots: countSlots(slots) });
  }

  #finish(run: Run): void {
    // A hand-over may have ended the take-over of a slot.
    run.slots = this.merges.recovery.openAmong(run.slots);
    const open = run.asks.filter((ask) => !ask.isAnswered && !this.#hasStopped(run, ask.number));
    const stopped = run.asks.filter((ask) => !ask.isAnswered && this.#hasStopped(run, ask.number));
    const whole = noSlots(this.env.arena.slots);
    const doubtful = noSlots(this.env.arena.slots);
    const further: Ask[] = [];
    const isServing = this.env.onPartition === 'serve';
    for (const slot of slotsOf(run.slots)) {
      const claim = run.claims.get(slot) as Claim;
      if (this.#isProvenByLog(run, slot)) claim.inSync = claim.wanted;
      const { waiting, inSync, wanted, isEverybody, partners, comingWanted, isSelfInSync } = claim;
      if (partners !== 0) continue;
      const isEnough = inSync >= wanted && comingWanted === 0;
      const isNoMoreComing = waiting === stopped.filter((ask) => hasSlot(ask.slots, slot)).length;
      const isLate =
        run.waitedMs >= TAKE_OVER_MS_MIN &&
        open.every((ask) => !hasSlot(ask.slots, slot) || run.waitedMs >= this.#patienceMs(claim, ask.number, isEnough));
      const mayGoOn = isLate && isServing;
      if (!isNoMoreComing && !isLate) continue;
      if (isEnough) {
        const mayBeStale = !isSelfInSync && this.merges.recovery.verdictOf(run.layout, slot).staleBefore > 0;
        addSlot(mayBeStale ? doubtful : whole, slot);
        continue;
      }
      const { awaited, isQuorumAwaited } = this.merges.recovery.verdictOf(run.layout, slot);
      const standIns = isNoMoreComing && !mayGoOn ? awaited.filter((number) => run.layout.isPresent(number)) : [];
      for (const number of standIns)
        addSlot(this.#planned(further, { number, sinceMs: 0, isOfPast: true }).slots, slot);
      claim.waiting += standIns.length;
      const hasWaitedInVain = standIns.length === 0 && isServing && waitedMsOf(run, slot) >= TAKE_OVER_MS_MIN;
      if (mayGoOn || hasWaitedInVain || (claim.waiting === 0 && isEverybody && !isQuorumAwaited))
        addSlot(doubtful, slot);
    }
    run.asks.push(...further);
    for (const ask of further) this.#ask(run, ask);
    this.#serve(run, whole, 0);
    this.#serve(run, doubtful, SlotFlag.POSSIBLE_LOSS);
  }

  /** A lagging copy is seldom in sync, and cannot vouch right after its bypass. It still has what it acknowledged. */
  #isProvenByLog({ layout, claims, hasDemoted }: Run, slot: number): boolean {
    const { waiting, inSync, wanted } = claims.get(slot) as Claim;
    return hasDemoted && waiting === 0 && inSync < wanted && this.merges.recovery.isComplete(layout, slot);
  }

  #patienceMs({ voters, isSelfInSync }: Claim, number: number, isEnough: boolean): number {
    const { leaseMs } = this.links;
    if (this.links.silentMsOf(number) >= leaseMs || (isEnough && number !== voters[0])) return 0;
    if (this.links.of(number)?.state === 'slow') return SLOW_LINK_LEASES * leaseMs;
    return isSelfInSync && !isEnough ? leaseMs : takeOverMs(this.links.of(number), leaseMs);
  }

  /** A resting member gets no new link (peers.ts). Without one it will not answer, however long this node waits. */
  #hasStopped({ layout }: Run, number: number): boolean {
    const isResting = layout.view.members.some((member) => member.number === number && member.isResting === true);
    return isResting && this.peers.linkTo(number) === undefined;
  }

  #serve(run: Run, slots: SlotBits, flags: number): void {
    if (isNoSlot(slots)) return;
    for (const slot of slotsOf(slots)) this.#assertMayServe(run.claims.get(slot) as Claim, flags);
    const isMerging = flags !== 0 || run.layout.view.rf >= MERGING_FROM_COPIES;
    const merging = isMerging ? SlotFlag.MERGING : 0;
    const isUnsure = (slot: number): boolean =>
      !(run.claims.get(slot) as Claim).isSelfInSync || (flags !== 0 && this.merges.recovery.isOutrun(slot));
    this.merges.recovery.apply(run.layout, filterSlots(slots, isUnsure));
    if (flags !== 0) this.merges.recovery.awaitCopies(run.layout, slots);
    this.env.native.finishTakeOver(run.layout.epoch, slots, flags | merging);
    // Before any replica is declared in sync, so that the note is lost only with a new report (rule 59).
    const [first] = flags === 0 ? [] : slotsOf(slots);
    if (first !== undefined) this.env.native.noteLoss(first);
    this.isCatchUpDue ||= isMerging;
    run.slots = withoutBits(run.slots, slots);
    this.env.log(flags === 0 ? 'taken-over' : 'possible-loss', {
      epoch: run.layout.epoch,
      slots: countSlots(slots),
      tookMs: Math.round(this.env.monoMs() - run.startedAtMs),
    });
  }

  #assertMayServe({ waiting, inSync, wanted, partners, comingWanted }: Claim, flags: number): void {
    assert(partners === 0, 'rule 34: a take-over waits for the other node of a hand-over');
    if ((flags & SlotFlag.POSSIBLE_LOSS) !== 0) {
      const hasWaited = waiting === 0 || (inSync >= wanted && comingWanted === 0);
      assert(this.env.onPartition === 'serve' || hasWaited, 'rule 15: a cluster that fences waits for all answers');
      return;
    }
    assert(inSync >= wanted, 'rule 15: a take-over with too few answers reports a possible loss');
    assert(comingWanted === 0, 'rule 30: a take-over meets every quorum of both rows');
  }
}
