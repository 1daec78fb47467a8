/**
 * Brings the replicas of slots that this node leads up to date, and declares them in sync.
 *
 * Being in sync is proved, not assumed: a copy is JOINING until the slot's leader declares it in sync, which the leader
 * does when it knows of nothing that the copy lacks. Its knowledge is in shared memory (NativeWorker.peerBits): the
 * slots in which a peer missed writes, and since when, and the slots of which the peer must be sent everything. A slot
 * that lacks nothing is declared at once. The others are streamed in *legs* of up to 64 MiB. A leg notes that its
 * slots are being sent, sends the items, and once all were applied declares the slots that missed nothing meanwhile.
 * The other slots come again in a later leg. So a death at any point costs one leg.
 *
 * New writes travel on the same link as always, before, between and behind the batches. Versions put them in order.
 *
 * A returning member is first asked for the writes that only it has (merges.ts). Stand-ins get old items only once the
 * epoch says that the missing member is not expected back soon, or if they may believe that they are in sync (rule 12).
 * Each peer has a stream of its own. Items that a peer lacks for other reasons go before those that it gets by a change
 * of members, and only the latter have a pace (pace.ts). A receiver that may run short of memory gets the items in use
 * first, and then all items, those in use again (docs/internals/replication.md, rule 31).
 */

import assert from 'node:assert';
import { backoffMs, Status } from '../../protocol/index.js';
import { ReplicaRole } from '../../ring/index.js';
import { type PeerBits, type Portion, type SlotBits, SlotFlag, SlotState } from '../../store/index.js';
import { bytesToMove } from './backlog.js';
import { Census, type Shortfall } from './census.js';
import type { DroppedItems } from './dropped-items.js';
import type { ClusterReport, WorkerEnv } from './env.js';
import type { Heartbeats } from './heartbeats.js';
import type { Holdings } from './holdings.js';
import { ItemStream, type StreamEnd } from './item-stream.js';
import type { Layout } from './layout.js';
import type { Merges } from './merges.js';
import type { Pace } from './pace.js';
import { epochFrame } from './peer-frames.js';
import type { PeerLink, Peers } from './peers.js';
import type { Recovery } from './recovery.js';
import {
  bothBits,
  countSlots,
  eitherBits,
  filterSlots,
  firstSlotOf,
  hasSlot,
  isNoSlot,
  noSlots,
  slotsBelow,
  withoutBits,
} from './slot-bits.js';
import { SlotSets, type Survey } from './survey.js';

/** Every leg costs a census and a round of hand-overs. A longer one would gain little, and cost more to repeat. */
const LEG_BYTES = 64 * 1024 * 1024;
/** Under a rate limit a leg lasts this long, so that a slow rebalance hands slots over as it goes. */
const LIMITED_LEG_SECONDS = 0.2;
/** On a long link it lasts this many round trips, since it costs three besides its items. */
const LIMITED_LEG_ROUND_TRIPS = 16;
const DECLARE_AGAIN_FIRST_MS = 500;
const DECLARE_AGAIN_MS_MAX = 8_000;
/** How often a leg is sent again if the receiver has room and still lacks items. A change must end some time. */
const RESENDS_MAX = 2;
/** Free memory that a receiver needs for each byte of items: the rest is for its index, and for uneven slots. */
const ROOM_FACTOR = 1.5;

interface Leg {
  readonly number: number;
  readonly layout: Layout;
  readonly portions: readonly Portion[];
  readonly slots: SlotBits;
  /** The peer gets these slots by a change of members. */
  readonly isMove: boolean;
  /** Only the items in use are sent, ahead of all others. Nothing can be declared in sync after such a leg. */
  readonly isHotOnly: boolean;
  /** Quorums wait for these items. */
  readonly isUrgent: boolean;
  readonly stream: ItemStream;
}

interface Room {
  /** Undefined until the receiver responds. */
  freeBytes?: number | undefined;
  /** The census that asked. A leg that follows at once uses it, and saves a round trip. */
  census?: Census | undefined;
}

export interface CatchUpParts {
  readonly pace: Pace;
  readonly heartbeats: Heartbeats;
  readonly merges: Merges;
  readonly recovery: Recovery;
  readonly holdings: Holdings;
  readonly dropped: DroppedItems;
}

export class CatchUp {
  readonly #again = new Map<number, { atMs: number; repeats: number }>();
  readonly #legs = new Map<number, Leg>();
  /** The slots whose items in use were sent to each peer in this epoch. */
  readonly #hotSent = new Map<number, SlotBits>();
  /** Each receiver's free memory before it got this node's first leg of the epoch. */
  readonly #rooms = new Map<number, Room>();
  /** How often in a row each peer's leg was sent again for a shortfall. */
  readonly #resends = new Map<number, number>();
  /** The last declaration on each link, until the peer has accepted it. */
  readonly #unaccepted = new WeakMap<PeerLink, { readonly epoch: number }>();
  #movedBytes = 0;
  /** Peers whose next leg may begin before the next tick. */
  readonly #due = new Set<number>();

  constructor(
    private readonly env: WorkerEnv,
    private readonly peers: Peers,
    private readonly parts: CatchUpParts,
  ) {}

  /** Whether resume() has work. */
  get isDue(): boolean {
    return this.#due.size > 0;
  }

  /** The next resume() goes on with this peer too. */
  expect(number: number): void {
    this.#due.add(number);
  }

  /**
   * Gives up all legs, and notes their slots as missed: another epoch has begun, or another worker is the maintenance
   * worker.
   */
  reset(): void {
    const legs = [...this.#legs.values()];
    this.#legs.clear();
    this.#hotSent.clear();
    this.#rooms.clear();
    this.#resends.clear();
    this.#due.clear();
    // A declaration that crosses a new epoch is refused, and must not wait for the backoff of the last one.
    this.#again.clear();
    for (const leg of legs) {
      leg.stream.stop();
      this.#fail(leg);
    }
  }

  tick(survey: Survey): void {
    if (survey.layout.view.next === undefined) this.#movedBytes = 0;
    for (const { stream } of [...this.#legs.values()]) stream.pump();
    this.#serve(survey, this.peers.linked);
  }

  /** Goes on with the peers whose leg has ended. The cost does not grow with the cluster, unlike that of tick(). */
  resume(survey: Survey): void {
    const linked = [...this.#due].filter((number) => this.peers.linkTo(number) !== undefined);
    this.#serve(survey, linked);
  }

  #serve(survey: Survey, numbers: readonly number[]): void {
    this.#due.clear();
    this.parts.holdings.adopt(survey.layout);
    for (const number of numbers) {
      // A declaration that has crossed this epoch is refused, and so would be a hand-over that relies on it.
      const link = this.peers.linkTo(number) as PeerLink;
      const { epoch = Infinity } = this.#unaccepted.get(link) ?? {};
      if (epoch < survey.layout.epoch && this.#unaccepted.delete(link)) this.declareAgain(survey, number);
      const lacking = this.#lacking(survey, number);
      if (lacking === undefined) continue;
      this.#declare(survey.layout, number, withoutBits(lacking, this.env.native.peerBits(number).missed));
      if (!this.#legs.has(number)) this.#beginLeg(survey, number, lacking);
    }
    this.#endMerging(survey);
  }

  /** How far this node is with sending items for the change of members under way. */
  moving(survey: Survey): Pick<ClusterReport, 'movedBytes' | 'toMoveBytes'> {
    if (survey.layout.view.next === undefined) return { movedBytes: 0, toMoveBytes: 0 };
    let [movedBytes, toMoveBytes] = [this.#movedBytes, 0];
    for (const number of this.peers.linked) {
      const leg = this.#legs.get(number);
      const move = leg?.isMove === true && !leg.isHotOnly ? leg : undefined;
      movedBytes += move?.stream.bytes ?? 0;
      toMoveBytes += bytesToMove(this.env, survey, { number, leg: move });
    }
    return { movedBytes, toMoveBytes };
  }

  /** Mean size of the slots of which this node has a copy. */
  #bytesPerSlot({ sets }: Survey): number {
    const held = this.env.arena.slots - countSlots(sets.inState(SlotState.NONE));
    return this.env.arena.stats().bytes / Math.max(1, held);
  }

  /** A peer was not declared in sync in some slot. Declares it again, unless items are still to be sent. */
  declareAgain(survey: Survey, number: number): void {
    const nowMs = this.env.monoMs();
    const again = this.#again.get(number) ?? { atMs: 0, repeats: 0 };
    if (nowMs < again.atMs) return;
    const isSeries = nowMs - again.atMs < DECLARE_AGAIN_MS_MAX;
    const repeats = isSeries ? again.repeats + 1 : 0;
    const pauseMs = backoffMs(repeats, { firstMs: DECLARE_AGAIN_FIRST_MS, msMax: DECLARE_AGAIN_MS_MAX });
    this.#again.set(number, { atMs: nowMs + pauseMs, repeats });
    this.#declare(survey.layout, number, bothBits(survey.sets.led, this.env.native.peerBits(number).synced));
  }

  /** Slots that a peer should have, and is not known to have. Undefined: there are none. */
  #lacking(survey: Survey, number: number): SlotBits | undefined {
    const wanted = this.env.native.unsyncedSlots(number, survey.sets.led, survey.layout.copiesOf(number));
    // Until the peer has responded, the notes about it in shared memory may be about a memory that is gone.
    if (wanted === undefined || this.parts.heartbeats.incarnationOf(number) === undefined) return undefined;
    const leg = this.#legs.get(number);
    const idle = leg === undefined || leg.isHotOnly ? wanted : withoutBits(wanted, leg.slots);
    const lacking = withoutBits(idle, this.parts.merges.unmerged(survey, number));
    return isNoSlot(lacking) ? undefined : lacking;
  }

  #declare({ epoch }: Layout, number: number, slots: SlotBits): void {
    const link = this.peers.linkTo(number);
    if (link === undefined || isNoSlot(slots)) return;
    // A copy in sync would serve hidden items, or take over without the doubt (docs/internals/replication.md, rule 20).
    const declared = withoutBits(this.env.native.declareSynced(number, slots), SlotSets.read(this.env.native).awaiting);
    if (isNoSlot(declared)) return;
    const declaration = { epoch };
    this.#unaccepted.set(link, declaration);
    this.peers.ask(number, epochFrame('SYNCED', epoch, declared), ({ status }) => {
      if (status === Status.OK && this.#unaccepted.get(link) === declaration) this.#unaccepted.delete(link);
    });
  }

  /** Begins none if the peer needs nothing, moves are paused, or the peer has yet to report its free memory. */
  #beginLeg(survey: Survey, number: number, lacking: SlotBits): void {
    const census = this.#takeCensus(number);
    const bits = this.env.native.peerBits(number);
    const due = bothBits(lacking, bits.missed);
    const repairs = withoutBits(due, survey.layout.slotsOf(number, ReplicaRole.RECEIVER));
    const isMove = isNoSlot(repairs);
    if (isMove && (isNoSlot(due) || this.parts.pace.isPaused)) return;
    const hotSent = this.#hotSent.get(number) ?? noSlots(this.env.arena.slots);
    const hot = isMove ? withoutBits(bothBits(due, bits.whole), hotSent) : noSlots(this.env.arena.slots);
    const hasRoom = isNoSlot(hot) || this.#hasRoom(survey, number);
    if (hasRoom === undefined) return;
    const isHotOnly = !hasRoom;
    const slots = isHotOnly ? hot : this.#firstLegOf(survey, number, isMove ? due : repairs);
    assert(isNoSlot(bothBits(slots, this.parts.merges.unmerged(survey, number))), 'rule 22: a merge precedes catch-up');
    const portions = isHotOnly ? [{ slots, sinceMs: 0 }] : this.#portions(number, slots, bits);
    const isUrgent = survey.layout.view.rf > 3 && !isNoSlot(bothBits(slots, survey.sets.ledWith(SlotFlag.MERGING)));
    this.#send({ number, layout: survey.layout, slots, portions, isMove, isHotOnly, isUrgent }, census);
  }

  #takeCensus(number: number): Census | undefined {
    const room = this.#rooms.get(number);
    const census = room?.census;
    if (room === undefined || census?.hasBegun !== true) return undefined;
    room.census = undefined;
    return census.link === this.peers.linkTo(number) ? census : undefined;
  }

  /**
   * Whether a receiver has room for the slots that it gets from all senders; undefined until it has responded. The
   * slots of other senders are taken to be as large as this node's. If they are larger, the items in use still find
   * room, because they may evict others (docs/internals/replication.md, rule 13).
   */
  #hasRoom(survey: Survey, number: number): boolean | undefined {
    const room = this.#rooms.get(number) ?? {};
    if (!this.#rooms.has(number)) {
      this.#rooms.set(number, room);
      room.census = new Census(this.env, this.peers.linkTo(number) as PeerLink, survey.layout.epoch, (freeBytes) => {
        room.freeBytes = freeBytes;
        if (freeBytes !== undefined) this.#due.add(number);
        // The receiver has yet to install this epoch. The next tick asks again.
        else if (this.#rooms.get(number) === room) this.#rooms.delete(number);
      });
    }
    if (room.freeBytes === undefined) return undefined;
    const slots = countSlots(survey.layout.slotsOf(number, ReplicaRole.RECEIVER));
    return room.freeBytes > slots * this.#bytesPerSlot(survey) * ROOM_FACTOR;
  }

  /** The part of `slots` that the next leg sends: whole segments, because a walk reads a segment's whole index. */
  #firstLegOf(survey: Survey, number: number, slots: SlotBits): SlotBits {
    const { bytesPerSecond } = this.parts.pace;
    const { roundTripMs } = this.parts.pace.laneOf(this.peers.linkTo(number) as PeerLink);
    const seconds = Math.max(LIMITED_LEG_SECONDS, (roundTripMs * LIMITED_LEG_ROUND_TRIPS) / 1_000);
    const legBytes = bytesPerSecond === 0 ? LEG_BYTES : Math.min(LEG_BYTES, bytesPerSecond * seconds);
    const count = Math.floor(legBytes / this.#bytesPerSlot(survey));
    if (count >= countSlots(slots)) return slots;
    let last = firstSlotOf(slots);
    for (let taken = 1; taken < count; taken++) last = firstSlotOf(slots, last + 1);
    const { slotsPerSegment } = this.env.arena;
    return slotsBelow(slots, (Math.floor(last / slotsPerSegment) + 1) * slotsPerSegment);
  }

  /** What must be sent of each slot: all items, or those younger than the peer's holdings or its first missed write. */
  #portions(number: number, slots: SlotBits, { whole, sinceMs }: PeerBits): readonly Portion[] {
    const portions: Portion[] = [];
    let unknown = bothBits(slots, whole);
    portions.push({ slots: withoutBits(slots, whole), sinceMs });
    for (const holding of this.parts.holdings.of(number)) {
      // Only the floor of a whole slot tells the peer of a write that this node has forgotten (rule 9).
      const held = withoutBits(bothBits(unknown, holding.slots), this.env.native.forgottenSince(holding.sinceMs));
      unknown = withoutBits(unknown, held);
      portions.push({ slots: held, sinceMs: holding.sinceMs });
    }
    portions.push({ slots: unknown, sinceMs: 0 });
    return portions.filter((portion) => !isNoSlot(portion.slots));
  }

  #send(planned: Omit<Leg, 'stream'>, begun: Census | undefined): void {
    const { number, layout, slots, portions, isMove, isHotOnly, isUrgent } = planned;
    assert(!this.#legs.has(number), 'rule 9: a replica is sent one leg at a time');
    const beganAtMs = isHotOnly ? undefined : this.env.native.beginCatchUp(number, slots);
    const link = this.peers.linkTo(number) as PeerLink;
    const census = isMove && !isHotOnly ? (begun ?? new Census(this.env, link, layout.epoch)) : undefined;
    const lane = this.parts.pace.laneOf(link);
    const stream = new ItemStream(this.env, {
      link,
      epoch: layout.epoch,
      portions,
      isHotOnly,
      // A move sends every item, since its census counts them.
      ...(isMove ? { lane } : { isUrgent, replicatedAfterMs: beganAtMs }),
      awaitsProbe: () => census?.hasBegun === false,
      onEnd: (end) => {
        const sent = { slots, sent: stream.records, roundTripMs: lane.roundTripMs };
        if (end !== 'done' || census === undefined) this.#onEnd(leg, end);
        else census.take(sent, (shortfall) => this.#onCensus(leg, shortfall));
      },
    });
    const leg: Leg = { ...planned, stream };
    this.#legs.set(number, leg);
    stream.pump();
  }

  /** Sends a leg again if the receiver lacks items for which it has room (docs/internals/replication.md, rule 31). */
  #onCensus(leg: Leg, shortfall: Shortfall | undefined): void {
    const { number, slots, stream } = leg;
    if (this.#legs.get(number) !== leg) return;
    // A full receiver counts what it evicts by itself.
    const missing = shortfall?.isFull === false ? shortfall.missing : 0;
    const resends = this.#resends.get(number) ?? 0;
    const isSentAgain = missing > 0 && resends < RESENDS_MAX;
    if (missing > 0) {
      this.env.log('copy-incomplete', { peer: number, slots: countSlots(slots), sent: stream.records, missing });
      if (!isSentAgain) this.parts.dropped.items += missing;
    }
    this.#resends.set(number, isSentAgain ? resends + 1 : 0);
    this.#onEnd(leg, shortfall === undefined || isSentAgain ? 'refused' : 'done');
  }

  #onEnd(leg: Leg, end: StreamEnd): void {
    const { number, slots, isMove, isHotOnly, layout } = leg;
    this.#legs.delete(number);
    if (end === 'done') this.#due.add(number);
    const { items, bytes } = leg.stream;
    if (isMove && !isHotOnly) this.#movedBytes += bytes;
    if (end === 'done') {
      this.#failForgotten(leg);
      if (isHotOnly) this.#hotSent.set(number, eitherBits(this.#hotSent.get(number) ?? slots, slots));
      else this.#declare(layout, number, slots);
      if (items > 0) this.env.log('caught-up', { peer: number, slots: countSlots(slots), items, bytes, isHotOnly });
      return;
    }
    this.#fail(leg);
    this.env.log('catch-up-failed', { peer: number, why: end, items, bytes });
  }

  /** A missed write may have been evicted and forgotten before the walk came to it. Such slots are sent whole. */
  #failForgotten({ number, portions }: Leg): void {
    for (const { slots, sinceMs } of portions) {
      if (sinceMs > 0) this.env.native.failCatchUp(number, bothBits(slots, this.env.native.forgottenSince(sinceMs)), 0);
    }
  }

  #fail({ number, portions, isHotOnly }: Leg): void {
    if (isHotOnly) return;
    for (const { slots, sinceMs } of portions) this.env.native.failCatchUp(number, slots, sinceMs);
  }

  /**
   * Clears MERGING, so that quorums are served again. This needs two things: a majority was asked for its items, and
   * the items merged at a failover are on a majority of copies. With up to three copies, this node and the one that
   * sent an item are a majority. If too few members are left for a majority, all of them must have the items. Otherwise
   * the slot would stay MERGING, could not be handed over, and nobody could join.
   */
  #endMerging(survey: Survey): void {
    const flagged = survey.sets.ledWith(SlotFlag.MERGING);
    if (isNoSlot(flagged)) return;
    const merging = withoutBits(flagged, this.parts.recovery.unsettled(survey));
    const copies = this.peers.linked.map((number) => this.env.native.peerBits(number).synced);
    const { rf, members } = survey.layout.view;
    const wanted = Math.min(Math.floor(rf / 2), members.length - 1);
    const isSpread = (slot: number): boolean =>
      rf <= 3 || copies.filter((synced) => hasSlot(synced, slot)).length >= wanted;
    const spread = filterSlots(merging, isSpread);
    if (!isNoSlot(spread)) this.env.native.clearFlags(spread, SlotFlag.MERGING);
  }
}
