/**
 * When a slot may have lost writes at `one`, by the world's own books. docs/concepts/guarantees.md names three causes:
 *
 * - Its leader died.
 * - Its leader was silent or cut off, and another node led in its place.
 * - A majority of its copies was away.
 *
 * The fault of a replica is no cause. Neither is a crashed worker or primary process, a fault of the registry, or a
 * graceful stop.
 */
import type { Layout } from '../../../src/cluster/worker/layout.js';
import type { Span } from '../check/history.js';

/** After its fault has ended, a node needs this long to get a lease, be admitted and catch up. */
export const RETURN_MS = 2_000;

/** Nodes are named by their numbers. */
export interface Fates {
  readonly dead: readonly number[];
  /** These run and may believe that they lead, but some node does not hear them. */
  readonly silent: readonly number[];
  readonly stopped: readonly number[];
}

/** A time with one epoch, in which no node's fate changed. */
export interface Stretch extends Span, Fates {
  readonly layout: Layout;
}

export function failoversOf(stretches: readonly Stretch[], slot: number): Span[] {
  const numbers = new Set(stretches.flatMap(({ dead, silent }) => [...dead, ...silent]));
  const ofLeaders = [...numbers].flatMap((number) => {
    const leads = ({ layout }: Stretch): boolean => layout.leaderOf(slot) === number || layout.isPartner(slot, number);
    // A node that has just handed over may still have writes in flight.
    const around = (fault: Span): Stretch[] =>
      stretches.filter((one) => one.beganMs <= fault.endedMs && one.endedMs + RETURN_MS >= fault.beganMs);
    const deaths = united(stretches.filter(({ dead }) => dead.includes(number))).flatMap((death) => {
      const led = around(death).findLast(leads);
      // A dead node acknowledges nothing, so the failover ends the losses.
      return led === undefined ? [] : { ...death, endedMs: Math.max(death.beganMs, led.endedMs) };
    });
    const silences = united(stretches.filter(({ silent }) => silent.includes(number))).filter((silence) => {
      const near = around(prolonged(silence));
      const isReplaced = ({ layout }: Stretch): boolean =>
        layout.leaderOf(slot) !== number || layout.isPartner(slot, number);
      return around(silence).some(leads) && near.some(isReplaced);
    });
    return [...deaths, ...silences];
  });
  return united([...ofLeaders, ...absencesOf(stretches, slot)].map(prolonged));
}

/** From the moment at which a majority of the slot's copies is away, until all of those are back or given up. */
function absencesOf(stretches: readonly Stretch[], slot: number): Span[] {
  let away: readonly number[] = [];
  let awaited: readonly number[] = [];
  return stretches.filter(({ layout, dead, silent, stopped }) => {
    const { members } = layout.view;
    const isDown = (number: number): boolean => dead.includes(number) || stopped.includes(number);
    away = members
      .filter(
        ({ number, state }) =>
          isDown(number) || (state === 'away' && silent.includes(number)) || (state !== 'in' && away.includes(number)),
      )
      .map(({ number }) => number);
    const copies = away.filter((number) => layout.baseReplicaSet(slot).includes(number) || awaited.includes(number));
    const isMajority = copies.length >= layout.quorum;
    awaited = copies.filter((number) => isMajority || awaited.includes(number));
    return awaited.length > 0;
  });
}

const prolonged = ({ beganMs, endedMs }: Span): Span => ({ beganMs, endedMs: endedMs + RETURN_MS });

/** Sorts the spans, and joins those that touch. */
function united(spans: readonly Span[]): Span[] {
  const result: { beganMs: number; endedMs: number }[] = [];
  for (const { beganMs, endedMs } of spans.toSorted((a, b) => a.beganMs - b.beganMs)) {
    const last = result.at(-1);
    if (last !== undefined && last.endedMs >= beganMs) last.endedMs = Math.max(last.endedMs, endedMs);
    else result.push({ beganMs, endedMs });
  }
  return result;
}
