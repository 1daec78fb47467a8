/**
 * What the cluster may do about slow nodes (docs/internals/replication.md#health). The numbers are those of the
 * documents, and not the code's own constants. slow/story.ts demands what it must do.
 */
import type { EpochRecord } from '../../../src/cluster/index.js';
import type { Complaint, Span } from './history.js';

/** A node must be well for so long after its first demotion, and twice as long after each further one. */
export const WELL_MS = 10_000;
/** A link's delay is taken from the samples of this time, so a shorter impairment may go unnoticed. */
const SAMPLES_MS = 4_000;

/** From the epoch in which the node's hand-over begins, until it leads again. */
export interface Demotion {
  readonly name: string;
  readonly beganMs: number;
  endedMs: number;
}

type Demoted = Pick<EpochRecord, 'demoted' | 'nextDemoted' | 'base' | 'gone' | 'epoch'>;

export const demotedIn = ({ demoted = [], nextDemoted = [] }: Demoted): string[] => [
  ...new Set([...demoted, ...nextDemoted]),
];

/** Members may die after a demotion, so only the epoch that begins one is judged. */
export function checkMinority(before: Demoted, current: Demoted): Complaint[] {
  const names = current.nextDemoted ?? current.demoted ?? [];
  const members = current.base.length - current.gone.length;
  if (2 * names.length < members || names.every((name) => demotedIn(before).includes(name))) return [];
  return [`epoch ${current.epoch} demotes ${names.join()}, which is no minority of ${members} members`];
}

export const checkCulprits = (demotions: readonly Demotion[], culprits: readonly string[]): Complaint[] =>
  demotions
    .filter(({ name }) => !culprits.includes(name))
    .map(({ name, beganMs }) => `${name} was demoted at ${beganMs.toFixed(0)} ms, but is no slower than the others`);

export const checkAbsences = (absentees: ReadonlySet<string>, suspects: ReadonlySet<string>): Complaint[] =>
  [...absentees]
    .filter((name) => !suspects.has(name))
    .map((name) => `${name} was declared away, although it ran, answered and could renew its lease`);

/** `slowSpans` are the times in which the demoted nodes were surely slow. */
export function checkBackOff(demotions: readonly Demotion[], slowSpans: readonly Span[]): Complaint[] {
  return demotions.flatMap(({ name, beganMs, endedMs }, at) => {
    const earlier = demotions.slice(0, at).filter((one) => one.name === name).length;
    const noticed = slowSpans.filter((span) => span.beganMs + SAMPLES_MS < Math.min(span.endedMs, endedMs));
    const wellMs = endedMs - Math.max(beganMs, ...noticed.map((span) => span.endedMs));
    if (!Number.isFinite(endedMs) || wellMs >= WELL_MS * 2 ** earlier) return [];
    return `${name} led again when it was well for ${wellMs.toFixed(0)} ms, after ${earlier + 1} demotions`;
  });
}
