/** The figures that fail a benchmark, and those that only inform. */
import { expect, test, vi } from 'vitest';
import { compare } from '../../../bench/compare/index.js';
import type { PartResult } from '../../../bench/compare/part.js';
import { runParts } from '../../../bench/run.js';
import type { Context, Measurement } from '../../../bench/suite.js';
import type { Timeline } from '../../../src/bench/report/index.js';
import { contender, rateCase, timeline } from '../../support/bench-report.js';

const context = { note: vi.fn(), defer: vi.fn() } as unknown as Context;

async function failuresOfSuite(measurement: Omit<Measurement, 'unit'>) {
  const run = async () => [{ ...measurement, unit: 'calls' }];
  return (await runParts(context, [{ name: 'part', summary: '', run }])).failures;
}

async function failuresOfComparison(result: PartResult) {
  const run = async () => ({ contenders: [contender('henge'), contender('redis')], ...result });
  const comparison = { parts: [{ name: 'part', seconds: () => 1, run }], workloads: [], opponents: [] };
  const manner = { command: '', isTiny: true, isOffline: true, screen: { write: vi.fn() } };
  const { report, failures } = await compare(context, comparison, manner);
  expect(report.notes).toEqual(failures);
  return failures;
}

test.each([
  { id: 'failover.kill.lost.quorum', values: [1] },
  { id: 'failover.kill.lost.one', values: [1] },
  { id: 'grants.links.pair.refused', values: [1] },
  { id: 'abuse.passwords.gotIn', values: [Number.NaN] },
  { id: 'stampede.loads', values: [1, 2, 1] },
  { id: 'rebalance.restart.hits', values: [0.9], against: { name: 'before', values: [1] } },
])('a suite fails with $values for $id', async (measurement) => {
  expect(await failuresOfSuite(measurement)).toEqual([expect.stringContaining(`${measurement.id} missed`)]);
});

test.each([
  { id: 'failover.kill.lost.quorum', values: [0, 0] },
  { id: 'failover.kill.resumed', values: [60_000] },
  { id: 'rebalance.restart.hits', values: [0.9], against: { name: 'before', values: [0.9] } },
])('a suite passes with $values for $id', async (measurement) => {
  expect(await failuresOfSuite(measurement)).toEqual([]);
});

test.each<[Partial<Timeline>, number]>([
  [{ event: 'join', failedWrites: 1 }, 1],
  [{ event: 'join-large', lostWrites: 1, failedReads: 1 }, 2],
  [{ event: 'silence', failedReads: 1 }, 1],
  [{ event: 'slow', lostWrites: 1 }, 1],
  [{ event: 'partition', lostWrites: 1, failedWrites: 1 }, 1],
  [{ event: 'kill', failedWrites: 3 }, 0],
  [{ event: 'kill', lostWrites: 2 }, 1],
  [{ event: 'silence', lostWrites: 2 }, 1],
  [{ event: 'join', contender: 'redis', lostWrites: 1 }, 0],
])('a comparison with %j has %i failures', async (changes, count) => {
  expect(await failuresOfComparison({ timelines: [timeline(changes)] })).toHaveLength(count);
});

test('a comparison fails for reads that failed in another round than that of its timeline', async () => {
  const cases = [rateCase({ henge: [0, 2, 0] }, { id: 'kill/failedReads' })];
  expect(await failuresOfComparison({ cases, timelines: [timeline()] })).toEqual([
    'henge broke a guarantee in the part "kill": 2 failed reads.',
  ]);
});
