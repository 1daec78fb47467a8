/**
 * What the page computes from nodes' statistics. Their counters only grow, so a figure for some time is the growth
 * between two samples. A sample is { at, nodes }: milliseconds of the page's clock, and each node's statistics by name,
 * of which old samples have only the summary (../../history.ts).
 */

/**
 * Growth of `reading`, over the nodes that have it in both samples. A counter that has fallen adds nothing: its node
 * has restarted, or a client has corrected a hit into a miss.
 */
export function growth(from, to, reading) {
  let sum = 0;
  for (const [name, stats] of to.nodes) {
    const before = from.nodes.get(name);
    if (before) sum += Math.max(0, reading(stats) - reading(before) || 0);
  }
  return sum;
}

export const rate = (from, to, reading) => (growth(from, to, reading) * 1000) / Math.max(1, to.at - from.at);

/** From 0 to 100; null without reads. */
export function hitPercent(from, to) {
  const [hits, misses] = ['hits', 'misses'].map((name) => growth(from, to, (stats) => stats[name]));
  return hits + misses > 0 ? (100 * hits) / (hits + misses) : null;
}

/** Microseconds within which `part` of the requests were served, to the next power of two. */
export function percentile(from, to, part) {
  const [first] = to.nodes.values();
  const buckets = (first?.microseconds ?? []).map((_, bucket) =>
    growth(from, to, ({ microseconds }) => microseconds[bucket]),
  );
  const all = buckets.reduce((sum, count) => sum + count, 0);
  if (all === 0) return undefined;
  let power = 0;
  for (let seen = buckets[0]; seen < part * all; seen += buckets[power]) power++;
  return 2 ** power;
}

/** The sample of one node. */
export const only = ({ at, nodes }, name) => ({ at, nodes: new Map(nodes.has(name) ? [[name, nodes.get(name)]] : []) });
