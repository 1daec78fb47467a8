/**
 * Fetches the writes that only a returning member has, before it is caught up (docs/internals/replication.md, rule 22).
 *
 * The member may have led a slot, and have acknowledged `one` writes that no other node got. There can be many if it
 * went on serving during a partition (`--on-partition serve`). Newer writes win every conflict with them, and the rest
 * is worth keeping. So it is asked for all items that are younger than its last watermark as the leader.
 */
import type { SlotBits } from '../../store/index.js';
import type { WorkerEnv } from './env.js';
import type { Fetch, Fetches } from './fetches.js';
import type { Layout } from './layout.js';
import {
  bothBits,
  earliestOf,
  eitherBits,
  filterSlots,
  isNoSlot,
  noSlots,
  slotsWhere,
  withoutBits,
} from './slot-bits.js';
import type { Survey } from './survey.js';

export class Merges {
  /** The slots led here of which each peer has sent those writes, since it was last away. */
  readonly #merged = new Map<number, SlotBits>();
  /** Slots in which a returning peer may have taken writes before this node did, in the epoch of `#layout`. */
  readonly #suspects = new Map<number, SlotBits>();
  #layout: Layout | undefined;

  constructor(
    private readonly env: WorkerEnv,
    private readonly fetches: Fetches,
  ) {}

  reset(): void {
    this.#merged.clear();
    this.#layout = undefined;
  }

  fetched({ number, slots, sinceMs, isBackground }: Fetch): void {
    if (sinceMs === 0 || isBackground) this.#merged.set(number, eitherBits(this.#merged.get(number) ?? slots, slots));
  }

  /** @param dropping slots for which nobody may be asked now */
  tick(survey: Survey, dropping: SlotBits): void {
    this.#adopt(survey.layout);
    for (const number of this.#suspects.keys()) {
      const slots = withoutBits(this.unmerged(survey, number), dropping);
      if (isNoSlot(slots) || this.fetches.isBusy(number)) continue;
      // The time of the first such write is known only for the former leader. Other peers are asked for everything.
      const { leaders, heldUntilMs } = this.env.native.reigns();
      const unknown = filterSlots(slots, (slot) => leaders[slot] !== number);
      const wanted = isNoSlot(unknown)
        ? { slots, sinceMs: earliestOf(slots, heldUntilMs) }
        : { slots: unknown, sinceMs: 0 };
      this.fetches.ask(number, { ...wanted, epoch: survey.layout.epoch, isBackground: true });
    }
  }

  /** Slots led here of which a peer may have writes that no other node has, and has not sent them yet. */
  unmerged({ layout, sets }: Survey, number: number): SlotBits {
    this.#adopt(layout);
    const none = noSlots(this.env.arena.slots);
    const suspects = this.#suspects.get(number);
    return suspects === undefined ? none : withoutBits(bothBits(sets.led, suspects), this.#merged.get(number) ?? none);
  }

  #adopt(layout: Layout): void {
    if (layout === this.#layout) return;
    this.#layout = layout;
    this.#suspects.clear();
    const isOwn = (slot: number): boolean => layout.leaderOf(slot) === this.env.self.number;
    for (const [number, slots] of this.#merged) this.#merged.set(number, filterSlots(slots, isOwn));
    for (const { number, state } of layout.view.members) {
      if (state === 'away') this.#merged.delete(number);
      if (state !== 'returning' || number === this.env.self.number) continue;
      const isSuspect = (slot: number): boolean => isOwn(slot) && layout.precedes(slot, number, this.env.self.number);
      this.#suspects.set(number, slotsWhere(this.env.arena.slots, isSuspect));
    }
  }
}
