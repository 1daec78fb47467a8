/**
 * Finds the slow nodes and links in the members' vitals (docs/internals/replication.md#health). Pure.
 *
 *        a    b    c
 *   a    -    1  200     Most links of c are slow, and the link among the others is not.
 *   b    1    -  200     That c finds everybody slow says nothing against a or b.
 *   c  200  200    -
 *
 * That a node's complaints also count against itself is from Lifeguard (Dadgar et al., 2018).
 */
import type { AliveRecord, Vitals } from '../records.js';
import { CONGESTED_MS, SLOW_MS } from './link-meter.js';
import { LISTED_MS } from './vitals.js';

const SLOW_FACTOR = 4;
/** Writers are slowed from a backlog of this length on (rule 46), so it may never get longer. */
const THROTTLED_MS = 100;
/** Connections share a full interface, so only the busiest has a backlog. The others are a few packets late. */
const BESIDE_CONGESTED_MS = 2 * LISTED_MS;
/** A demoted node stays slow down to this part of both limits. */
const STILL_SLOW = 0.6;

interface Compared {
  readonly delayMs: number;
  /** The median delay of the other links. */
  readonly usualMs: number;
}

export interface NodeJudgement extends Compared {
  readonly isSlow: boolean;
}

export interface SlowLink extends Compared {
  readonly nodes: readonly [string, string];
}

export interface Judgement {
  /** Without the members that have published no vitals. */
  readonly nodes: ReadonlyMap<string, NodeJudgement>;
  /** Those that no slow node explains. */
  readonly links: readonly SlowLink[];
}

/** Of values in rising order, the highest that most of them reach. */
export const lowerMedian = <T>(sorted: readonly T[]): T | undefined => sorted[(sorted.length - 1) >> 1];

export function judge(
  vitals: ReadonlyMap<string, Pick<Vitals, 'delays' | 'isThrottling'>>,
  demoted: readonly string[],
): Judgement {
  const names = [...vitals.keys()].sort();
  const seen = new Map<string, number>();
  for (const [name, { delays }] of vitals) for (const { peer, ms } of delays) seen.set(`${name} ${peer}`, ms);
  // Data may queue in one direction only.
  const delayOf = (a: string, b: string): number => Math.max(seen.get(`${a} ${b}`) ?? 0, seen.get(`${b} ${a}`) ?? 0);
  const isFull = (from: string, to: string): boolean =>
    (seen.get(`${from} ${to}`) ?? 0) >= (vitals.get(from)?.isThrottling ? THROTTLED_MS : CONGESTED_MS);
  const links = names
    .flatMap((a, at) => names.slice(at + 1).map((b) => ({ nodes: [a, b] as const, delayMs: delayOf(a, b) })))
    .sort((one, other) => one.delayMs - other.delayMs);

  const nodes = new Map<string, NodeJudgement>();
  for (const name of names) {
    const own = links.filter((link) => link.nodes.includes(name));
    const delayMs = lowerMedian(own)?.delayMs ?? 0;
    const unexplained = own.filter((link) => link.nodes.every((end) => end === name || !demoted.includes(end)));
    const msMin = isSaturated(
      unexplained.map(({ nodes: [a, b], delayMs }) => ({ delayMs, isFull: isFull(a, b) || isFull(b, a) })),
    )
      ? BESIDE_CONGESTED_MS
      : SLOW_MS;
    const foreign = links.filter((link) => !link.nodes.includes(name));
    const usualMs = lowerMedian(foreign)?.delayMs;
    // In an overload of all links, some queues are always much longer than others.
    const areOthersFull =
      2 * foreign.filter(({ nodes: [a, b] }) => isFull(a, b) || isFull(b, a)).length > foreign.length;
    const isSlow = demoted.includes(name)
      ? delayMs >= STILL_SLOW * limitFor(usualMs ?? 0, msMin)
      : !areOthersFull && delayMs >= limitFor(usualMs ?? delayMs, msMin);
    nodes.set(name, { isSlow, delayMs, usualMs: usualMs ?? 0 });
  }
  const others = links.filter((link) => !link.nodes.some((name) => nodes.get(name)?.isSlow));
  const usualMs = lowerMedian(others)?.delayMs ?? 0;
  const slow = others.filter(({ delayMs }) => delayMs >= limitFor(usualMs));
  return { nodes, links: slow.map((link) => ({ ...link, usualMs })) };
}

/** Whether writes queue on their way to a member. One slow link may be the fault of its other end. */
export function isCongested(alive: ReadonlyMap<string, AliveRecord>, name: string): boolean {
  if (alive.get(name)?.isLagging !== true) return false;
  const delays = [...alive.values()].flatMap(({ vitals }) => vitals?.delays ?? []);
  return delays.filter(({ peer, ms }) => peer === name && ms >= CONGESTED_MS).length > 1;
}

const isSaturated = (links: readonly { readonly delayMs: number; readonly isFull: boolean }[]): boolean =>
  links.length > 1 &&
  links.some(({ isFull }) => isFull) &&
  links.every(({ delayMs }) => delayMs >= BESIDE_CONGESTED_MS);

const limitFor = (usualMs: number, msMin: number = SLOW_MS): number => Math.max(msMin, SLOW_FACTOR * usualMs);
