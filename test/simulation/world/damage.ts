/**
 * When the world destroyed a quorum of a slot's copies: it took their arenas, or kept their nodes away until they were
 * given up or had missed more clears than nodes remember. Otherwise a pause, a cut, and a kill that leaves the arena
 * destroy nothing (troubles.ts).
 *
 * Destroyed copies add up until the slot is whole again. Henge's report of a possible loss excuses nothing; it is a
 * duty that comes on top.
 */
import { type NativeWorker, SlotFlag, SlotState } from '../../../src/store/index.js';
import { flagsOf } from '../../support/slot-words.js';
import { REJOIN_WINDOW_MS } from './control-process.js';
import { SLOTS } from './node.js';
import { holdersIn, LOOK_MS, type Observed } from './troubles.js';

/** The time since a slot was last whole. Nodes are named by their numbers. */
interface Exposure {
  readonly sinceMs: number;
  readonly holders: Set<number>;
  readonly destroyed: Set<number>;
  /** The smallest quorum of that time. */
  quorum: number;
}

export class Damage {
  /** The run clears more prefixes than nodes remember. */
  hasClearStorm = false;
  /** By incarnation: how often an arena has begun to drop its items for that reason. */
  readonly #drops = new Map<string, number>();
  readonly #exposures = new Map<number, Exposure>();
  readonly #losses: { readonly slot: number; readonly sinceMs: number; readonly atMs: number }[] = [];
  readonly #reportedAtMs = new Map<number, number>();
  readonly #awaySinceMs = new Map<number, number>();
  #isAnyDestroyed = false;

  constructor(private readonly world: Observed) {
    world.schedule.every(LOOK_MS, () => this.#forgetWhole());
  }

  /** The moments at which the slot may have lost its acknowledged writes, if Henge has said so too. */
  lossesOf(slot: number): number[] {
    return this.#losses
      .filter((loss) => loss.slot === slot && this.isReported(slot, loss.sinceMs))
      .map(({ atMs }) => atMs);
  }

  /** Whether a possible loss was reported since that moment, or else since the slot was last whole. */
  isReported(slot: number, sinceMs = this.#exposures.get(slot)?.sinceMs ?? 0): boolean {
    return (this.#reportedAtMs.get(slot) ?? -Infinity) >= sinceMs;
  }

  /** A worker has logged an event. */
  noteEvent(event: string, native: NativeWorker): void {
    if (this.hasClearStorm) this.#noteDrops();
    if (event === 'writes-lost' && !this.#isAnyDestroyed && !this.world.options.isFull)
      this.world.violation('writes are reported as lost, but no arena was destroyed and no member given up');
    if (event !== 'possible-loss') return;
    flagsOf(native).forEach((flags, slot) => {
      if ((flags & SlotFlag.POSSIBLE_LOSS) !== 0) this.#reportedAtMs.set(slot, this.world.schedule.nowMs);
    });
  }

  /** Notes who holds each slot. Call it before and after the epoch changes. */
  noteReplicaSets(): void {
    const { layout, schedule } = this.world;
    for (let slot = 0; slot < SLOTS; slot++) {
      const exposure: Exposure = this.#exposures.get(slot) ?? {
        sinceMs: schedule.nowMs,
        holders: new Set(),
        destroyed: new Set(),
        quorum: layout.quorum,
      };
      exposure.quorum = Math.min(exposure.quorum, layout.quorum);
      for (const number of holdersIn(layout, slot)) exposure.holders.add(number);
      this.#exposures.set(slot, exposure);
    }
    for (const { number, state } of layout.view.members) {
      if (state !== 'away') this.#awaySinceMs.delete(number);
      else if (!this.#awaySinceMs.has(number)) this.#awaySinceMs.set(number, schedule.nowMs);
    }
  }

  noteLostArena(number: number): void {
    // A drained node has handed over all that it had.
    if (this.world.view.members.some((member) => member.number === number)) this.#destroy(number, true);
  }

  /** Before the rejoin window is over, Henge gives up a living member only if that loses nothing (rule 28). */
  noteGivenUp(number: number): void {
    const { nodes, schedule } = this.world;
    const isDead = nodes.some(({ member, hasLeft }) => hasLeft && member.number === number);
    this.#destroy(number, isDead || schedule.nowMs - (this.#awaySinceMs.get(number) ?? Infinity) >= REJOIN_WINDOW_MS);
  }

  #noteDrops(): void {
    for (const { workers, identity } of this.world.nodes) {
      // The count rises when a drop begins, and when it ends.
      const drops = Math.ceil((workers.find(({ isDead }) => !isDead)?.native.drops() ?? 0) / 2);
      if (drops <= (this.#drops.get(identity.incarnation) ?? 0)) continue;
      this.#drops.set(identity.incarnation, drops);
      this.noteLostArena(identity.number);
    }
  }

  #destroy(number: number, mayLose: boolean): void {
    this.#isAnyDestroyed = true;
    this.noteReplicaSets();
    for (const [slot, { holders, destroyed, quorum, sinceMs }] of this.#exposures) {
      if (!holders.has(number)) continue;
      destroyed.add(number);
      if (mayLose && destroyed.size >= quorum) this.#losses.push({ slot, sinceMs, atMs: this.world.schedule.nowMs });
    }
  }

  #forgetWhole(): void {
    if (this.#exposures.size === 0) return;
    const { layout, nodes } = this.world;
    const { members, rf } = layout.view;
    if (members.length < rf || members.some(({ state }) => state !== 'in')) return;
    const current = nodes.filter(({ arena }) => arena.epoch() === layout.epoch);
    const states = new Map(current.map((node) => [node.member.number, node.states()]));
    for (const slot of this.#exposures.keys()) {
      const held = holdersIn(layout, slot).map((number) => states.get(number)?.[slot]);
      if (held.every((state) => state === SlotState.PRIMARY || state === SlotState.REPLICA))
        this.#exposures.delete(slot);
    }
  }
}
