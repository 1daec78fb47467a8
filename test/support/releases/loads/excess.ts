/** Decides whether today's build did worse than a release in one run. Pure. */
import type { Tally } from './caller.js';

/** Where a caller has failures, their number varies with the calls that are in flight at a fault or near a deadline. */
const MARGIN = { share: 0.25, calls: 3 };
/** Wrong results count among the failures too: a build may turn one into an error, but never an error into one. */
const MEASURES = ['failures', 'wrongResults'] as const;

export interface Excess {
  readonly measure: (typeof MEASURES)[number];
  readonly today: Tally;
  readonly released: Tally;
}

export function excessesOf(today: Tally, ofRelease: readonly Tally[]): Excess[] {
  const ofCaller = ofRelease.filter(({ caller, phase }) => caller === today.caller && phase === today.phase);
  const released = ofCaller.find(({ kind }) => kind === today.kind);
  if (released === undefined) throw new Error(`the release made no such call: ${titleOf(today)}`);
  return MEASURES.filter((measure) => {
    const isFlawless = ofCaller.every((tally) => tally[measure].length === 0);
    return today[measure].length > (isFlawless ? 0 : released[measure].length * (1 + MARGIN.share) + MARGIN.calls);
  }).map((measure) => ({ measure, today, released }));
}

export const isSameExcess = (one: Excess, other: Excess): boolean =>
  one.measure === other.measure && one.today.side === other.today.side && titleOf(one.today) === titleOf(other.today);

export const titleOf = ({ caller, kind, phase }: Tally): string => [caller, kind, phase].filter(Boolean).join(', ');

export function textOf({ measure, today, released }: Excess): string {
  const verb = measure === 'failures' ? 'fail' : 'are wrong';
  const counts = `${today[measure].length} of ${today.calls} ${verb} (${[...new Set(today[measure])].join(', ')})`;
  return `on nodes of ${today.side.nodes.name}: ${titleOf(today)}: ${counts}, but ${released[measure].length} before`;
}
