/**
 * Drops the items of slots in which this node no longer takes part. It waits for half a minute first: the new leader
 * may still ask for the items, and the next epoch may bring the slot back. It works in steps of a millisecond, because
 * a step holds the lock that requests take, and one slot may have millions of items.
 *
 * After a completed change it does not wait. The other copies have everything then, and these items only grow older:
 * if this node had to stand in for all copies of a slot, they would bring old values and deleted keys back.
 *
 * While any member is away or returning, the wait does not begin. A former stand-in may have the only copy of the
 * writes that such a member missed (docs/internals/replication.md, rule 18). After an absence, the wait also lasts
 * until every member has been heard again, because a silent one may still fail over.
 *
 * A member that is away serves nothing, but is still in the replica sets of its slots. It keeps its items, so that on
 * its return it is sent only what it missed.
 *
 * A node that is no member waits for nothing, and works faster: it is admitted only when it is empty
 * (native/replication/standing.h).
 */
import { type Installed, type SlotBits, SlotState } from '../../store/index.js';
import type { TopologyView } from '../records.js';
import type { WorkerEnv } from './env.js';
import { ANY_ROLE, type Layout } from './layout.js';
import { bothBits, isNoSlot, noSlots, withoutBits } from './slot-bits.js';
import type { Survey } from './survey.js';

/** The delay in a daemon. */
export const DROP_DELAY_MS = 30_000;
/** Pause between two steps. Dropping takes a fifth of a core at most. */
const PAUSE_MS = 4;
/** The same on a node that is no member. It may still forward its clients' requests. */
const OUTSIDE_PAUSE_MS = 1;

/** Slots in which this node ceased to take part at the same time. */
interface Batch {
  readonly slots: SlotBits;
  readonly dueAtMs: number;
  /** Where the native walk goes on. */
  readonly cursor: number;
}

const isAnyAbsent = (members: TopologyView['members']): boolean =>
  members.some(({ state }) => state === 'away' || state === 'returning');

/** Whether the epoch ends a change in which no member was missing. */
function completes({ epoch, members, next }: TopologyView, after: TopologyView): boolean {
  if (next === undefined || after.next !== undefined || after.epoch !== epoch + 1) return false;
  return (
    !isAnyAbsent([...members, ...after.members]) &&
    next.every(({ name }) => after.members.some((member) => member.name === name))
  );
}

/** Logs the items that an installation took from a node that was given up. */
export function logForfeit(installed: Installed | undefined, env: Pick<WorkerEnv, 'log'>): void {
  if (installed === undefined || installed.droppedItems + installed.keptItems === 0) return;
  env.log('given-up', { items: installed.droppedItems, keptItems: installed.keptItems });
}

export class Drops {
  /** Slots in which this node takes no part. */
  #free: SlotBits = new Uint8Array();
  /** Free slots that have yet to be dropped, the earliest first. */
  #waiting: readonly Batch[] = [];
  /** Slots that a completed change took from this node, and that tick() has not seen yet. */
  #spent: SlotBits;
  /** What tick() saw last. */
  #looked: Survey | undefined;
  /** When each other member was last heard before the wait began. */
  #heard: readonly (readonly [number: number, atMs: number])[] = [];
  #isTimerSet = false;
  #isMember = true;
  /** The arena's count of stale items when this node began to join; undefined: it is not joining. */
  #staleAtJoin: number | undefined;

  constructor(private readonly env: WorkerEnv) {
    this.#spent = noSlots(env.arena.slots);
  }

  /** Notes the slots of a new epoch, which may end before the next tick, and leave items behind. */
  enter(layout: Layout, before: Layout | undefined): void {
    const slotsIn = (one: Layout): SlotBits => one.slotsOf(this.env.self.number, ...ANY_ROLE);
    if (before !== undefined && completes(before.view, layout.view)) this.#spent = slotsIn(before);
    this.#spent = withoutBits(this.#spent, slotsIn(layout));
    this.#free = withoutBits(this.#free, slotsIn(layout));
    this.#reportJoin(layout.view);
  }

  /** With one copy, the leaders' floors may have removed items that this node kept when it was given up. */
  #reportJoin({ members }: TopologyView): void {
    const isJoining = members.some(({ number, isJoining }) => number === this.env.self.number && isJoining);
    if (isJoining === (this.#staleAtJoin !== undefined)) return;
    const { staleItemsDropped } = this.env.arena.stats();
    const items = staleItemsDropped - (this.#staleAtJoin ?? staleItemsDropped);
    this.#staleAtJoin = isJoining ? staleItemsDropped : undefined;
    if (items > 0) this.env.log('stale-dropped', { items });
  }

  /** Some slots wait to be dropped now. */
  get isDue(): boolean {
    const [first] = this.#waiting;
    if (first === undefined || this.env.monoMs() < first.dueAtMs) return false;
    const isHeard = ([number, atMs]: readonly [number, number]): boolean => this.#heardAtMs(number) !== atMs;
    return first.dueAtMs === 0 || first.cursor > 0 || this.#heard.every(isHeard);
  }

  #heardAtMs(number: number): number {
    return this.env.native.peerNews(number).heardAtMs;
  }

  tick(survey: Survey): void {
    if (survey !== this.#looked) this.#look(survey);
    this.#dropSome();
  }

  #look(survey: Survey): void {
    const { layout } = survey;
    if (layout !== this.#looked?.layout) {
      const others = layout.view.members.filter(({ number }) => number !== this.env.self.number);
      this.#heard = layout.view.absences ? others.map(({ number }) => [number, this.#heardAtMs(number)]) : [];
    }
    this.#looked = survey;
    this.#isMember = layout.view.members.some(({ number }) => number === this.env.self.number);
    if (this.#isMember) this.#plan(survey);
    else this.#planAll();
  }

  #planAll(): void {
    const slots = this.env.native.leftOvers();
    this.#free = noSlots(this.env.arena.slots);
    this.#waiting = isNoSlot(slots) ? [] : [{ slots, dueAtMs: 0, cursor: 0 }];
  }

  #plan({ layout, sets }: Survey): void {
    const free = withoutBits(sets.inState(SlotState.NONE), layout.slotsOf(this.env.self.number, ...ANY_ROLE));
    const fresh = withoutBits(free, this.#free);
    const still = withoutBits(free, fresh);
    this.#free = free;
    const isKept = isAnyAbsent(layout.view.members);
    const dueAtMs = isKept ? Number.POSITIVE_INFINITY : this.env.monoMs() + this.env.dropDelayMs;
    const before = this.#waiting.map((batch) => ({
      ...batch,
      slots: bothBits(batch.slots, still),
      dueAtMs: isKept && batch.dueAtMs > 0 && batch.cursor === 0 ? dueAtMs : Math.min(batch.dueAtMs, dueAtMs),
    }));
    const spent = bothBits(this.#spent, fresh);
    this.#spent = noSlots(layout.slots);
    const batches = [
      { slots: spent, dueAtMs: 0, cursor: 0 },
      ...before,
      { slots: withoutBits(fresh, spent), dueAtMs, cursor: 0 },
    ];
    this.#waiting = batches.filter(({ slots }) => !isNoSlot(slots));
  }

  #dropSome(): void {
    // In another epoch this node may take part in the slots again. The next tick finds out.
    if (!this.isDue || this.#isTimerSet || this.#looked?.layout.epoch !== this.env.arena.epoch()) return;
    const [first, ...others] = this.#waiting as readonly [Batch, ...Batch[]];
    const cursor = this.env.native.drop(first.slots, first.cursor);
    this.#waiting = cursor === 0 ? others : [{ ...first, cursor }, ...others];
    if (!this.isDue) return;
    this.#isTimerSet = true;
    this.env.later(this.#isMember ? PAUSE_MS : OUTSIDE_PAUSE_MS, () => {
      this.#isTimerSet = false;
      this.#dropSome();
    });
  }
}
