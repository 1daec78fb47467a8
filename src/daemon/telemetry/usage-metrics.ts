/**
 * The metrics of the cache's usage, by group of keys and by quota. They cover the slots that this node leads and
 * the reads that it served, so their counts add up over nodes. Each user gets only the keys that it may see.
 *
 * A worker makes the report. Scrapes share it for some seconds, and wait only briefly for a new one.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { READ_MISS_CAUSES } from '../../protocol/index.js';
import type { UsageGroup, UsageQuota, UsageReport } from '../../usage/report.js';
import { type Labels, labelsOf } from './usage-labels.js';

/** Shorter than the usual intervals of scrapes. */
const FRESH_MS = 4_000;
/** After this time a scrape gets the report before. */
const WAIT_MS_MAX = 300;
/** Sets of rights whose reports are kept. Few users scrape a node. */
const VIEWS_MAX = 16;

/** Resolves to undefined if no worker responds. */
export type AskUsage = (within: readonly string[]) => Promise<UsageReport | undefined>;
/** The values of the labels, and the figure. */
type Series = readonly [values: readonly string[], figure: number];

interface UsageMetric {
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
  readonly type?: 'counter';
  readonly read: (labels: Labels, figures: Figures) => Series[];
}

type Figures = Pick<UsageReport, 'curve' | 'quotas'>;

export const USAGE_METRICS: readonly UsageMetric[] = [
  byGroup('henge_group_items', 'Items in the slots that this node leads, by group of keys', ({ items }) => items),
  byGroup('henge_group_bytes', 'Bytes of keys and values in the slots that this node leads', ({ bytes }) => bytes),
  byGroup('henge_group_without_ttl_bytes', 'The part of henge_group_bytes that has no TTL', (group) =>
    Math.round(group.bytes * (group.withoutTtl ?? 0)),
  ),
  byGroup('henge_group_never_read_bytes', 'The part of henge_group_bytes that was never read', (group) =>
    Math.round(group.bytes * (group.neverRead ?? 0)),
  ),
  byGroup('henge_group_hits_per_second', 'Hits, as a mean of the last 10 to 20 minutes', (group) =>
    perSecond(group, group.hits),
  ),
  {
    name: 'henge_group_misses_per_second',
    help: 'Misses by cause, as a mean of the last 10 to 20 minutes',
    labelNames: ['prefix', 'cause'],
    read: (labels) =>
      READ_MISS_CAUSES.flatMap((cause) => seriesOf(labels, (group) => perSecond(group, group.misses[cause]), [cause])),
  },
  {
    name: 'henge_predicted_hit_ratio',
    help: "This node's hit ratio with a multiple of its memory and no quotas; absent with too little traffic",
    labelNames: ['memory_factor'],
    read: (_, { curve }) => curve.map(({ memoryFactor, hitRatio }) => [[String(memoryFactor)], hitRatio]),
  },
  byQuota('henge_quota_items', 'Items of a quota in the slots that this node leads', 'items'),
  byQuota('henge_quota_bytes', 'Bytes of keys and values of a quota in the slots that this node leads', 'bytes'),
  byQuota('henge_quota_share', "A quota's share of the memory that holds items when this node is full", 'share'),
  byQuota('henge_quota_min_bytes', "A quota's minimum for the whole cluster, if it is a size", 'minBytes'),
  byQuota('henge_quota_max_bytes', "A quota's maximum for the whole cluster, if it is a size", 'maxBytes'),
  byQuota('henge_quota_min_share', "A quota's minimum, if it is a share", 'minShare'),
  byQuota('henge_quota_max_share', "A quota's maximum, if it is a share", 'maxShare'),
  {
    ...byQuota('henge_quota_evictions_total', 'Items of a quota that this node evicted, with replicas', 'evictedItems'),
    type: 'counter',
  },
  {
    ...byQuota('henge_quota_evicted_bytes_total', 'Bytes of the items of henge_quota_evictions_total', 'evictedBytes'),
    type: 'counter',
  },
];

const NO_SERIES = textOf(new Map(), { curve: [], quotas: [] });

export class UsageMetrics {
  /** By the prefixes that they cover. */
  readonly #views = new Map<string, View>();

  constructor(private readonly ask: AskUsage) {}

  /** In Prometheus' text format. Without a report the metrics have no series. */
  async text(within: readonly string[]): Promise<string> {
    if (within.length === 0) return NO_SERIES;
    const id = JSON.stringify(within);
    const view = this.#views.get(id) ?? new View(() => this.ask(within));
    this.#views.delete(id);
    if (this.#views.size >= VIEWS_MAX) {
      const [leastUsed] = [...this.#views].find(([, other]) => other.isDue) ?? [];
      if (leastUsed === undefined) return NO_SERIES;
      this.#views.delete(leastUsed);
    }
    this.#views.set(id, view);
    return view.text();
  }
}

/** The metrics for one set of rights. */
class View {
  #labels: Labels | undefined;
  #text = NO_SERIES;
  #dueAtMs = 0;
  #waited: Promise<void> | undefined;

  constructor(private readonly ask: () => ReturnType<AskUsage>) {}

  get isDue(): boolean {
    return performance.now() >= this.#dueAtMs;
  }

  async text(): Promise<string> {
    if (this.isDue) this.#waited = Promise.race([this.#renew(), sleep(WAIT_MS_MAX, undefined, { ref: false })]);
    await this.#waited;
    return this.#text;
  }

  async #renew(): Promise<void> {
    this.#dueAtMs = Infinity;
    const report = await this.ask();
    this.#dueAtMs = performance.now() + FRESH_MS;
    this.#text = NO_SERIES;
    if (report === undefined) return;
    this.#labels = labelsOf(report, this.#labels);
    this.#text = textOf(this.#labels, report);
  }
}

function textOf(labels: Labels, figures: Figures): string {
  const lines = USAGE_METRICS.flatMap(({ name, help, labelNames, type = 'gauge', read }) => {
    // Prefixes are printable, so they have no line breaks.
    const pair = (value: string, at: number) => `${labelNames[at]}="${value.replace(/["\\]/g, '\\$&')}"`;
    const series = read(labels, figures).map(([values, figure]) => `${name}{${values.map(pair).join(',')}} ${figure}`);
    return [`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`, ...series, ''];
  });
  return lines.join('\n');
}

function byGroup(name: string, help: string, figureOf: (group: UsageGroup) => number): UsageMetric {
  return { name, help, labelNames: ['prefix'], read: (labels) => seriesOf(labels, figureOf) };
}

function byQuota(name: string, help: string, field: Exclude<keyof UsageQuota, 'prefix'>): UsageMetric {
  const read = (_: Labels, { quotas }: Figures): Series[] =>
    quotas.flatMap(({ prefix, [field]: figure }) => (figure === null ? [] : [[[prefix], figure] as const]));
  return { name, help, labelNames: ['prefix'], read };
}

function seriesOf(labels: Labels, figureOf: (group: UsageGroup) => number, more: readonly string[] = []): Series[] {
  // Prometheus takes an empty label for none.
  return [...labels].map(([prefix, groups]) => [
    [prefix || '(other)', ...more],
    groups.reduce((sum, group) => sum + figureOf(group), 0),
  ]);
}

function perSecond({ reads, readsPerSecond }: UsageGroup, count: number): number {
  return reads > 0 ? (readsPerSecond * count) / reads : 0;
}
