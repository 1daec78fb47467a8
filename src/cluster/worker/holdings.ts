/**
 * What peers hold of the slots that this node leads, beyond what shared memory says: they were in sync with the former
 * leader up to some moment. A failover learns it, and catch-up then sends them only younger items.
 *
 * A holding counts as long as the peer has the same memory and takes part in the slots.
 */
import type { SlotBits } from '../../store/index.js';
import type { WorkerEnv } from './env.js';
import type { Heartbeats } from './heartbeats.js';
import { ANY_ROLE, type Layout } from './layout.js';
import { bothBits, isNoSlot, noSlots, withoutBits } from './slot-bits.js';

/** Slots in which a peer has everything except writes made at `sinceMs` or later. */
export interface Holding {
  readonly slots: SlotBits;
  readonly sinceMs: number;
}

/** With the epoch and the memory of the peer's report. */
interface Reported extends Holding {
  readonly epoch: number;
  readonly incarnation: string;
}

export class Holdings {
  readonly #reported = new Map<number, readonly Reported[]>();
  #layout: Layout | undefined;

  constructor(
    private readonly env: WorkerEnv,
    private readonly heartbeats: Heartbeats,
  ) {}

  add(number: number, holding: Holding): void {
    const incarnation = this.heartbeats.incarnationOf(number);
    if (incarnation === undefined) return;
    const reported = { ...holding, epoch: this.env.arena.epoch(), incarnation };
    this.#reported.set(number, [...(this.#reported.get(number) ?? []), reported]);
  }

  of(number: number): readonly Holding[] {
    const incarnation = this.heartbeats.incarnationOf(number);
    return (this.#reported.get(number) ?? []).filter((reported) => reported.incarnation === incarnation);
  }

  forget(): void {
    this.#reported.clear();
  }

  /** Items as old as `sinceMs` have arrived in these slots, and peers may lack them. */
  doubt(slots: SlotBits, sinceMs: number): void {
    this.#narrow((holding) => (holding.sinceMs <= sinceMs ? holding.slots : withoutBits(holding.slots, slots)));
  }

  /**
   * A node that takes no part in a slot drops its items. So what a peer held in the epoch before counts if it took part
   * then and does so now. Holdings from before an epoch that this node missed do not count.
   */
  adopt(layout: Layout): void {
    if (layout === this.#layout) return;
    const before = layout.epoch === (this.#layout?.epoch ?? 0) + 1 ? this.#layout : undefined;
    this.#layout = layout;
    this.#narrow(({ epoch, slots }, number) => {
      const now = bothBits(slots, layout.slotsOf(number, ...ANY_ROLE));
      if (epoch === layout.epoch) return now;
      return bothBits(now, before?.slotsOf(number, ...ANY_ROLE) ?? noSlots(layout.slots));
    });
  }

  /** Replaces the slots of all holdings, and forgets holdings without a slot. */
  #narrow(slotsOf: (holding: Reported, number: number) => SlotBits): void {
    for (const [number, holdings] of this.#reported) {
      const narrowed = holdings.map((holding) => ({ ...holding, slots: slotsOf(holding, number) }));
      this.#reported.set(
        number,
        narrowed.filter(({ slots }) => !isNoSlot(slots)),
      );
    }
  }
}
