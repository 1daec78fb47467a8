/**
 * Measures a node's recent load, and the slots that cause it, from its workers' samples of requests (traffic.ts).
 *
 * Requests are counted, but their slots are sampled. Among thousands of cold slots some appear several times by chance.
 * A plan that swapped them would gain less than it expects, and the next plan would swap others. So a slot's hits are
 * discounted by the Good-Turing estimate (Good, Biometrika 1953), and slots with few hits are not reported.
 */

import {
  LOAD_ROUND_MS,
  type NodeLoad,
  REQUESTS_PER_SECOND_MIN,
  SLOT_SHARE_MIN,
  type TopologyView,
} from '../../cluster/index.js';
import { leaderFinder } from '../../ring/index.js';
import type { SlotSample } from '../../status/reports.js';

const HITS_MIN = 3;
/** Good-Turing needs this many slots with the same number of hits. */
const ALIKE_SLOTS_MIN = 20;
/** Samples that begin this close together are of the same moment. Workers report on a common beat. */
const BEAT_SLACK_MS = 1_000;
/** A load has not lasted if the round began with less than this part of its mean. */
const ONSET_SHARE_MIN = 0.5;

interface Span {
  readonly startMs: number;
  readonly endMs: number;
  /** The epoch at its start. */
  readonly epoch: number | undefined;
  readonly requests: number;
  /** The requests that one sampled slot stands for. */
  readonly weight: number;
  /** The sampled slots that this node led, and the others. */
  readonly led: readonly number[];
  readonly replicated: readonly number[];
}

export class SlotLoadMeter {
  /** The samples that ended within the last round, the oldest first. */
  #spans: Span[] = [];

  constructor(private readonly self: number) {}

  /** `views`: the topologies at the beginning and at the end of the sample. */
  add({ requests, seconds, slots }: SlotSample, views: readonly TopologyView[], nowMs: number): void {
    const finders = (slots.length === 0 ? [] : views).flatMap((view) =>
      [view.table, view.nextTable].flatMap((table) => (table ? [leaderFinder({ ...view, table })] : [])),
    );
    const isLed = (slot: number): boolean => finders.some((leaderOf) => leaderOf(slot) === this.self);
    const span: Span = {
      startMs: nowMs - seconds * 1_000,
      endMs: nowMs,
      epoch: views[0]?.epoch,
      requests,
      weight: requests / Math.max(1, slots.length),
      led: slots.filter(isLed),
      replicated: slots.filter((slot) => !isLed(slot)),
    };
    this.#spans = [...this.#recent(nowMs), span];
  }

  read(nowMs: number, epoch: number): NodeLoad {
    const spans = this.#recent(nowMs);
    const total = sumOf(spans, ({ requests }) => requests);
    if (total === 0) return { requestsPerSecond: 0, samples: 0, hasLasted: true, slots: [], replicaReads: [] };
    const requestsPerSecond = rateOf(spans);
    // Workers take samples of equal size from unequal loads. This is Kish's effective sample size.
    const samples = total ** 2 / sumOf(spans, ({ requests, weight }) => requests * weight);
    const hottest = (kind: 'led' | 'replicated'): NodeLoad['slots'] => {
      const hits = new Map<number, number>();
      for (const span of spans) {
        for (const slot of span[kind]) hits.set(slot, (hits.get(slot) ?? 0) + (span.weight * samples) / total);
      }
      return discounted(hits)
        .filter(([, count]) => count >= Math.max(HITS_MIN, SLOT_SHARE_MIN * samples))
        .map(([slot, count]) => [slot, (requestsPerSecond * count) / samples]);
    };
    return {
      requestsPerSecond,
      samples: Math.round(samples),
      hasLasted: requestsPerSecond < REQUESTS_PER_SECOND_MIN || hasLasted(spans, nowMs, epoch),
      slots: hottest('led'),
      replicaReads: hottest('replicated'),
    };
  }

  #recent(nowMs: number): Span[] {
    return this.#spans.filter(({ endMs }) => nowMs - endMs < LOAD_ROUND_MS);
  }
}

const sumOf = (spans: readonly Span[], figureOf: (span: Span) => number): number =>
  spans.reduce((sum, span) => sum + figureOf(span), 0);

const startOf = (spans: readonly Span[]): number => Math.min(...spans.map(({ startMs }) => startMs));

function rateOf(spans: readonly Span[]): number {
  const endMs = Math.max(...spans.map((span) => span.endMs));
  return (1_000 * sumOf(spans, ({ requests }) => requests)) / (endMs - startOf(spans));
}

function hasLasted(spans: readonly Span[], nowMs: number, epoch: number): boolean {
  const startMs = startOf(spans);
  const onset = spans.filter((span) => span.startMs < startMs + BEAT_SLACK_MS);
  const isWhole = nowMs - startMs >= LOAD_ROUND_MS - BEAT_SLACK_MS && spans.every((span) => span.epoch === epoch);
  return isWhole && rateOf(onset) >= ONSET_SHARE_MIN * rateOf(spans);
}

/**
 * The hits that each slot can expect in another sample. Slots with r hits expect (r + 1) × N(r + 1) / N(r), where N(r)
 * is the number of slots with r hits. If N(r) is too small for that, the discount of the next lower r holds.
 */
function discounted(hits: ReadonlyMap<number, number>): (readonly [slot: number, hits: number])[] {
  const alike = new Map<number, number>();
  for (const count of hits.values()) alike.set(Math.round(count), (alike.get(Math.round(count)) ?? 0) + 1);
  const discounts = new Map<number, number>();
  let discount = 0;
  for (const [count, slots] of [...alike].sort(([a], [b]) => a - b)) {
    if (slots >= ALIKE_SLOTS_MIN) discount = Math.max(0, count - ((count + 1) * (alike.get(count + 1) ?? 0)) / slots);
    discounts.set(count, discount);
  }
  return [...hits].map(([slot, count]) => [slot, count - (discounts.get(Math.round(count)) ?? 0)]);
}
