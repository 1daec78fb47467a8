/**
 * The last hour, as the growth of each node's counters in spans of time. A span keeps what a node did, whether or not
 * that node restarts or leaves later.
 */

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** Spans that are older than two minutes are merged up to this length. */
const COARSE_MS = 30_000;
/** The error in the times of two samples would make the rate of a shorter span a spike. */
const SPAN_MS_MIN = 700;

const COUNTERS = ['operations', 'hits', 'misses', 'evictions', 'refused'] as const;
type Counter = (typeof COUNTERS)[number];
/** As in status/history.ts. */
type Counters = Readonly<Record<Counter, number>> & { readonly microseconds?: readonly number[] };

export interface Sample {
  readonly atMs: number;
  readonly nodes: ReadonlyMap<string, Counters>;
  /** The share of the slots whose leaders' counters are known, since the sample before. */
  readonly coverage?: number;
}

export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
  readonly nodes: ReadonlyMap<string, Counters>;
  readonly coverage: number;
}

export class Spans {
  /** The oldest first. */
  all: readonly Span[] = [];
  #first: Sample | undefined;
  #last: Sample | undefined;

  /** Adds the page's newest sample. */
  take(sample: Sample): void {
    const last = this.#last;
    if (last !== undefined && Math.abs(sample.atMs - last.atMs) < SPAN_MS_MIN) return;
    this.#first ??= sample;
    this.#last = sample;
    // The clock may have been set back.
    const kept = this.all.filter(({ toMs }) => toMs > sample.atMs - HOUR_MS && toMs < sample.atMs);
    this.all = coarsened([...kept, ...spansOf(last ? [last, sample] : [])], sample.atMs - 2 * MINUTE_MS);
  }

  /** Adds what the nodes have noted before the page's first sample. */
  prepend(noted: readonly Sample[]): void {
    const first = this.#first;
    if (first === undefined) return;
    const earlier = noted.filter(({ atMs }) => atMs < first.atMs);
    // The nodes' next note closes the last span, since only a note tells its coverage.
    const end = noted[earlier.length] ?? first;
    const past = spansOf([...earlier, end]);
    const untilMs = past.at(-1)?.toMs ?? 0;
    this.all = [...past, ...this.all.filter(({ toMs }) => toMs > untilMs)];
  }
}

function spansOf(samples: readonly Sample[]): Span[] {
  return samples.slice(1).flatMap(({ atMs, nodes, coverage = 1 }, index) => {
    const from = samples[index] as Sample;
    // A counter that has fallen adds nothing: its node has restarted, or a client has corrected a hit into a miss.
    const grown = [...nodes].flatMap(([name, now]) => {
      const before = from.nodes.get(name);
      return before ? [[name, combine(now, before, (a, b) => Math.max(0, a - b))] as const] : [];
    });
    return atMs - from.atMs < SPAN_MS_MIN ? [] : { fromMs: from.atMs, toMs: atMs, nodes: new Map(grown), coverage };
  });
}

function combine(one: Counters, other: Counters, operation: (a: number, b: number) => number): Counters {
  const counters = Object.fromEntries(COUNTERS.map((name) => [name, operation(one[name], other[name]) || 0]));
  const microseconds = one.microseconds?.map((count, power) => operation(count, other.microseconds?.[power] ?? 0));
  return { ...(counters as Record<Counter, number>), ...(microseconds && { microseconds }) };
}

const add = (one: Counters, other: Counters): Counters => combine(one, other, (a, b) => a + b);

function merge(early: Span, late: Span): Span {
  const nodes = new Map(early.nodes);
  for (const [name, counters] of late.nodes) {
    const known = nodes.get(name);
    nodes.set(name, known ? add(known, counters) : counters);
  }
  const covered = early.coverage * lengthOf(early) + late.coverage * lengthOf(late);
  return { fromMs: early.fromMs, toMs: late.toMs, nodes, coverage: covered / (lengthOf(early) + lengthOf(late)) };
}

function coarsened(spans: readonly Span[], beforeMs: number): Span[] {
  const result: Span[] = [];
  for (const span of spans) {
    const last = result.at(-1);
    const isMerged = last?.toMs === span.fromMs && span.toMs < beforeMs && span.toMs - last.fromMs <= COARSE_MS;
    result.push(isMerged ? merge(result.pop() as Span, span) : span);
  }
  return result;
}

export const lengthOf = ({ fromMs, toMs }: Span): number => toMs - fromMs;

/** The spans that end in the last minute, as one. It is longer or shorter if they are. */
export function lastMinuteOf(spans: readonly Span[]): Span | undefined {
  const sinceMs = (spans.at(-1)?.toMs ?? 0) - MINUTE_MS;
  const [first, ...others] = spans.filter(({ toMs }) => toMs > sinceMs);
  return first && others.reduce(merge, first);
}

/** The span of one node. */
export function only(span: Span, name: string): Span {
  return { ...span, nodes: new Map([...span.nodes].filter(([node]) => node === name)), coverage: 1 };
}

export const sumOf = ({ nodes }: Span, counter: Counter): number =>
  [...nodes.values()].reduce((sum, counters) => sum + counters[counter], 0);

/** Per second; null without figures. The slots that are not covered are taken to be as busy as the others. */
export const rateOf = (span: Span, counter: Counter): number | null =>
  span.nodes.size > 0 && span.coverage > 0 ? (1_000 * sumOf(span, counter)) / lengthOf(span) / span.coverage : null;

/** From 0 to 100; null without reads. */
export function hitPercent(span: Span): number | null {
  const [hits, misses] = [sumOf(span, 'hits'), sumOf(span, 'misses')];
  return hits + misses > 0 ? (100 * hits) / (hits + misses) : null;
}

/** Microseconds within which `part` of the requests were served, to the next power of two; null without requests. */
export function percentile({ nodes }: Span, part: number): number | null {
  const buckets = nodes.size > 0 ? ([...nodes.values()].reduce(add).microseconds ?? []) : [];
  const all = buckets.reduce((sum, count) => sum + count, 0);
  let seen = 0;
  const power = buckets.findIndex((count) => {
    seen += count;
    return seen >= part * all;
  });
  return all === 0 ? null : 2 ** power;
}
