/** Checks the failover decision against every small history of a plain model (test/support/slot-histories.ts). */
import { describe, expect, it } from 'vitest';
import { decide, judge, type Situation, type Verdict } from '../../../src/cluster/worker/failover.js';
import { type Bounds, type Failover, forEachFailover } from '../../support/slot-histories.js';

/** Nobody more will respond, and all time is up. */
const LATE: Situation = {
  neighbours: [],
  recipients: [],
  isPartnerUnheard: false,
  isHolderAbsent: false,
  isFencing: false,
  hasWaited: true,
  canRespond: () => false,
  isOverdue: () => true,
};

function complaintOf(
  { evidence, missing, hasEverybodyResponded, faults }: Failover,
  verdict: Verdict,
): string | undefined {
  const { staleBefore, awaitedBefore, awaited, lacksWrites, isCovered } = verdict;
  const { step } = decide(verdict, LATE);
  if (step !== (isCovered ? 'serve' : 'serve in doubt')) return `the last step is '${step}'`;
  // With one copy all levels are the same, and a leader's last writes count as those at `one`.
  const isReported = !isCovered && (lacksWrites || evidence.quorum === 1);
  if (missing.length > 0 && !isReported) return 'a missing write is not reported';
  // As Coverage::unsureBefore() has it.
  const unsureBefore = Math.max(awaitedBefore, staleBefore === 0 ? 0 : staleBefore + 1);
  for (const { epoch, level, holders } of missing) {
    if (level === 'one' && staleBefore < epoch) return 'items from before a missing epoch are shown';
    if (level === 'one' || holders === 0 || evidence.quorum === 1) continue;
    if (epoch >= unsureBefore) return 'quorums do not wait for a write that an absent node has';
    if (!awaited.some((number) => (holders >> number) & 1)) return 'no node with a missing write is awaited';
  }
  const isFalseAlarm = hasEverybodyResponded && faults === 1 && evidence.quorum > 1 && !isCovered;
  return isFalseAlarm ? 'one fault is reported as a possible loss' : undefined;
}

function search(bounds: Bounds): { readonly covered: number; readonly lacking: number; readonly complaint?: string } {
  const found: { covered: number; lacking: number; complaint?: string } = { covered: 0, lacking: 0 };
  let shortest = Number.POSITIVE_INFINITY;
  forEachFailover(bounds, (failover) => {
    const verdict = judge(failover.evidence);
    found.covered += Number(verdict.isCovered);
    found.lacking += Number(failover.missing.length > 0);
    const complaint = complaintOf(failover, verdict);
    if (complaint === undefined || failover.story.length >= shortest) return;
    shortest = failover.story.length;
    found.complaint = `${complaint}${failover.story}; responded: ${[...failover.evidence.copies.keys()]}`;
  });
  return found;
}

const CLUSTERS = [2, 3, 4].flatMap((nodes) => [1, 2, 3, 4].filter((rf) => rf <= nodes).map((rf) => ({ nodes, rf })));

function expectSound(bounds: Bounds): void {
  const { covered, lacking, complaint } = search(bounds);
  expect(complaint).toBeUndefined();
  expect(Math.min(covered, lacking)).toBeGreaterThan(0);
}

describe('a failover serves no slot that lacks an acknowledged write, unless it says so', () => {
  it.each(CLUSTERS)('in three epochs, with $rf copies on $nodes nodes', (cluster) => {
    expectSound({ ...cluster, epochs: 3 });
  });

  it.each(CLUSTERS)('in more epochs, with $rf copies on $nodes nodes', { tags: ['slow'] }, (cluster) => {
    expectSound({ ...cluster, epochs: cluster.nodes === 2 ? 5 : 4 });
  });
});

it('w is on A and C and on its way to B, C restarts empty, and A dies: B must not count as sure', () => {
  expect(search({ nodes: 3, rf: 3, epochs: 3, doubtsReturns: false }).complaint).toMatch(/^a missing write is not/);
});
