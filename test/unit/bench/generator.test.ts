import { describe, expect, it, vi } from 'vitest';
import { generate, hengeDriver, type Outcome, perform, runOperation } from '../../../src/bench/load/index.js';
import { Tally } from '../../../src/bench/load/tally.js';
import type { OperationKind } from '../../../src/bench/workload/index.js';
import { fakeHenge } from '../../../src/client/testing/index.js';
import { pass, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();

describe('a closed loop', () => {
  it('keeps exactly the given number of operations in flight', async () => {
    let underWay = 0;
    let most = 0;
    const operation = async (): Promise<Outcome> => {
      most = Math.max(most, ++underWay);
      await pass(1);
      underWay--;
      return 'hit';
    };
    const { tally } = await generate({ operation, durationMs: 60, inFlight: 7 });
    expect(most).toBe(7);
    expect(underWay).toBe(0);
    expect(tally.hits).toBe(tally.operations);
  });

  it('counts every outcome under its own name, and latencies of successes only', async () => {
    const outcomes: Outcome[] = ['hit', 'miss', 'written', { failure: 'TIMEOUT' }];
    let next = 0;
    const operation = async (): Promise<Outcome> => {
      await pass(1);
      return outcomes[next++ % outcomes.length] as Outcome;
    };
    const { tally } = await generate({ operation, durationMs: 60, inFlight: 4 });
    const failures = tally.failures.get('TIMEOUT') ?? 0;
    expect(tally.hits + tally.misses + tally.writeLatencies.count + failures).toBe(tally.operations);
    expect(failures).toBeGreaterThan(0);
    expect(tally.latencies.count).toBe(tally.operations - failures);
    expect(tally.readLatencies.count).toBe(tally.hits + tally.misses);
  });

  it('stops when it is told to', async () => {
    const abort = new AbortController();
    const operation = async (): Promise<Outcome> => {
      await pass(1);
      return 'hit';
    };
    const run = generate({ operation, durationMs: 3_600_000, inFlight: 2, signal: abort.signal });
    abort.abort();
    expect((await run).tally.operations).toBeLessThanOrEqual(2);
  });
});

describe('an open loop', () => {
  it('starts operations only when they are due', async () => {
    const { tally } = await generate({ operation: async () => 'hit', durationMs: 100, inFlight: 100, rate: 500 });
    expect(tally.operations + tally.unstarted).toBe(50);
  });

  it('charges a stall to every operation that was due during it', async () => {
    const stallMs = 200;
    let operations = 0;
    const operation = async (): Promise<Outcome> => {
      // The first operation blocks the event loop: nothing can be sent while it lasts.
      if (operations++ === 0) vi.advanceTimersByTime(stallMs);
      return 'hit';
    };
    const { tally } = await generate({ operation, durationMs: 400, inFlight: 1_000, rate: 1_000 });
    // Operations were due evenly during the stall, so about 100 of 400 waited longer than half of it. A closed loop
    // would report only one.
    expect(tally.latencies.percentile(75)).toBeGreaterThan((stallMs / 4) * 1_000);
  });

  it('says how many operations were due and never started', async () => {
    const operation = async (): Promise<Outcome> => {
      await pass(50);
      return 'hit';
    };
    const { tally } = await generate({ operation, durationMs: 100, inFlight: 1, rate: 1_000 });
    expect(tally.operations + tally.unstarted).toBe(100);
    expect(tally.unstarted).toBeGreaterThan(90);
  });
});

describe('any loop', () => {
  it.each([undefined, 1_000])('counts a call that never ends as failed (rate %s)', async (rate) => {
    const operation = () => new Promise<Outcome>(() => undefined);
    const result = await runOperation(operation, { durationMs: 20, inFlight: 3, rate, drainMs: 10 });
    expect(result.failures).toEqual({ NO_RESPONSE: 3, ...(rate && { NOT_STARTED: 17 }) });
    expect(result.failed).toBe(result.calls);
  });

  it('counts errors by their code, and lets timers run although they need no I/O', async () => {
    const abort = new AbortController();
    const errors = [Object.assign(new Error('closed'), { code: 'CLOSED' }), new Error('CLUSTERDOWN no quorum')];
    let calls = 0;
    const operation = () => {
      if (++calls === errors.length) setImmediate(() => abort.abort());
      throw errors[calls % errors.length];
    };
    const { tally } = await generate({ operation, durationMs: Infinity, inFlight: 1, signal: abort.signal });
    expect([...tally.failures.keys()].sort()).toEqual(['CLOSED', 'CLUSTERDOWN']);
  });

  it('ends at the first error if it is strict', async () => {
    const operation = () => Promise.reject(new Error('broken'));
    await expect(generate({ operation, durationMs: Infinity, inFlight: 2, isStrict: true })).rejects.toThrow('broken');
  });
});

describe('samples', () => {
  it('show a stall as intervals without calls', () => {
    const tally = new Tally({ durationMs: 400, intervalMs: 100 });
    const at = (ms: number) => tally.beganAtMs + ms;
    tally.record('hit', at(0), at(1));
    tally.record({ failure: 'TIMEOUT' }, at(1), at(350));
    tally.close(at(401));
    expect(tally.samples.map(({ calls }) => calls)).toEqual([1, 0, 0, 1]);
    expect(tally.samples.at(-1)).toMatchObject({ atMs: 300, failed: 1, p99Ms: 0 });
  });

  it('grow longer instead of more in a long run', () => {
    expect(new Tally({ durationMs: 86_400_000, intervalMs: 100 }).intervalMs).toBe(8_640);
  });
});

it('a plan reaches the cache through a driver, with or without its own getOrSet', async () => {
  for (const more of [{}, { getOrSet: undefined }]) {
    await using cache = fakeHenge();
    const driver = { ...hengeDriver(cache), ...more };
    const call = (kind: OperationKind) =>
      perform(driver, { kind, key: 'a', keys: ['a', 'b', 'c'], value: { n: 1 }, ttlMs: 3_600_000 });
    expect([await call('getOrSet'), await call('getOrSet'), await call('get')]).toEqual(['miss', 'hit', 'hit']);
    expect(await cache.ttl('a')).toBeLessThanOrEqual(3_600_000);
    expect(await call('getMany')).toEqual({ hits: 1, misses: 2 });
    expect([await call('delete'), await call('get')]).toEqual(['written', 'miss']);
  }
});

it("a call that waits for another's load is a miss", async () => {
  await using cache = fakeHenge();
  const driver = hengeDriver(cache);
  const call = () => perform(driver, { kind: 'getOrSet', key: 'a', keys: [], value: 'v', ttlMs: 3_600_000 });
  expect(await Promise.all([call(), call(), call()])).toEqual(['miss', 'miss', 'miss']);
  expect(await Promise.all([call(), call()])).toEqual(['hit', 'hit']);
});
