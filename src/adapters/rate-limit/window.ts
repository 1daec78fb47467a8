/**
 * A sliding window log with the rules of @nestjs/throttler's own storage: each hit counts for `ttl`, and a hit beyond
 * the limit blocks the key for `blockDuration`, after which it starts afresh. Pure: times are milliseconds, on any
 * clock.
 */

export interface Rule {
  readonly ttl: number;
  readonly limit: number;
  /** 0 or less: a key is refused only until one of its hits ends. */
  readonly blockDuration: number;
}

export interface SlidingWindow {
  /** When hits stop counting, and how many do at that time. */
  readonly hits: readonly (readonly [endsAt: number, count: number])[];
  /** The time that the header X-RateLimit-Reset announces. */
  readonly resetsAt: number;
  readonly blockedUntil: number;
}

/** What @nestjs/throttler wants to know of a hit. */
export interface ThrottlerRecord {
  /** The hits that count, this one included. */
  totalHits: number;
  /** Seconds until the window resets. */
  timeToExpire: number;
  /** The request must be refused. */
  isBlocked: boolean;
  /** Seconds until a refused caller may try again. */
  timeToBlockExpire: number;
}

export const EMPTY: SlidingWindow = { hits: [], resetsAt: 0, blockedUntil: 0 };

/**
 * Up to this many hits end exactly. Further ones end together, in steps of this fraction of the `ttl`, so a log has at
 * most twice as many entries however high the limit is.
 */
const EXACT_HITS_MAX = 100;

/** Returns the same window if the hit changes nothing, as the hits of a flood do. */
export function addHit(before: SlidingWindow, rule: Rule, now: number): readonly [SlidingWindow, ThrottlerRecord] {
  const window = endOf(before) > now ? before : EMPTY;
  const blocks = rule.blockDuration > 0;
  const isReleased = blocks && window.blockedUntil > 0 && window.blockedUntil <= now;
  const isWaiting = blocks && window.blockedUntil > now;
  const live = isReleased ? [] : window.hits.filter(([endsAt]) => endsAt > now);
  const earlier = live.reduce((sum, [, count]) => sum + count, 0);
  const resetsAt = window.resetsAt > now ? window.resetsAt : now + rule.ttl;
  const secondsTo = (time: number) => Math.ceil((time - now) / 1_000);
  const timeToExpire = secondsTo(resetsAt);

  if (isWaiting || (!blocks && earlier >= rule.limit)) {
    const firstEnd = live.length === 0 ? resetsAt : Math.min(...live.map(([endsAt]) => endsAt));
    const timeToBlockExpire = secondsTo(isWaiting ? window.blockedUntil : firstEnd);
    const record = { totalHits: earlier + (isWaiting ? 0 : 1), timeToExpire, isBlocked: true, timeToBlockExpire };
    return [resetsAt === window.resetsAt ? window : { ...window, resetsAt }, record];
  }

  const isBlocked = blocks && earlier + 1 > rule.limit;
  const blockedUntil = isBlocked ? now + rule.blockDuration : blocks ? 0 : window.blockedUntil;
  const timeToBlockExpire = isBlocked ? secondsTo(blockedUntil) : 0;
  const record = { totalHits: earlier + 1, timeToExpire, isBlocked, timeToBlockExpire };
  return [{ hits: withHit(live, rule.ttl, now), resetsAt, blockedUntil }, record];
}

/** The time from which the window counts as empty. */
export function endOf({ hits, resetsAt, blockedUntil }: SlidingWindow): number {
  return Math.max(resetsAt, blockedUntil, ...hits.map(([endsAt]) => endsAt));
}

function withHit(hits: SlidingWindow['hits'], ttl: number, now: number): SlidingWindow['hits'] {
  const step = hits.length < EXACT_HITS_MAX ? 1 : Math.max(Math.floor(ttl / EXACT_HITS_MAX), 1);
  const endsAt = Math.ceil((now + ttl) / step) * step;
  const at = hits.findLastIndex(([other]) => other === endsAt);
  return at === -1 ? [...hits, [endsAt, 1]] : hits.with(at, [endsAt, (hits[at]?.[1] ?? 0) + 1]);
}
