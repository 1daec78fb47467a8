/**
 * Measures a node's recent load, and the slots that cause it, from its workers' samples of requests (traffic.ts). A
 * read from a replica counts for the node but not for its slot, because it would not follow the slot's leader.
 */
import { LOAD_ROUND_MS, type NodeLoad, type TopologyView } from '../../cluster/index.js';
import { leaderFinder } from '../../ring/index.js';

/** A worker's requests since its last report, and the slots of a uniform sample of them. */
export interface SlotSample {
  readonly requests: number;
  readonly seconds: number;
  readonly slots: readonly number[];
}

/** Slots with a smaller part of the node's requests are noise. So a report has at most 500 slots. */
const SLOT_SHARE_MIN = 0.002;

interface Span extends SlotSample {
  readonly endMs: number;
  /** The sampled slots that this node led. */
  readonly led: readonly number[];
}

export class SlotLoadMeter {
  /** The samples that ended within the last round, the oldest first. */
  #spans: Span[] = [];

  constructor(private readonly self: number) {}

  /** `views`: the topologies at the beginning and at the end of the sample. */
  add(sample: SlotSample, views: readonly TopologyView[], nowMs: number): void {
    const finders = (sample.slots.length === 0 ? [] : views).flatMap((view) =>
      [view.table, view.nextTable].flatMap((table) => (table ? [leaderFinder({ ...view, table })] : [])),
    );
    const led = sample.slots.filter((slot) => finders.some((leaderOf) => leaderOf(slot) === this.self));
    this.#spans = [...this.#recent(nowMs), { ...sample, led, endMs: nowMs }];
  }

  read(nowMs: number): NodeLoad {
    const spans = this.#recent(nowMs);
    const startMs = Math.min(...spans.map(({ endMs, seconds }) => endMs - seconds * 1_000));
    const seconds = ((spans.at(-1)?.endMs ?? 0) - startMs) / 1_000;
    const total = spans.reduce((sum, { requests }) => sum + requests, 0);
    if (total === 0) return { requestsPerSecond: 0, slots: [] };
    const counts = new Map<number, number>();
    for (const { requests, slots, led } of spans) {
      for (const slot of led) counts.set(slot, (counts.get(slot) ?? 0) + requests / slots.length);
    }
    const hot = [...counts].filter(([, requests]) => requests >= SLOT_SHARE_MIN * total);
    return { requestsPerSecond: total / seconds, slots: hot.map(([slot, requests]) => [slot, requests / seconds]) };
  }

  #recent(nowMs: number): Span[] {
    return this.#spans.filter(({ endMs }) => nowMs - endMs < LOAD_ROUND_MS);
  }
}
