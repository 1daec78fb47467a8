/** Whole runs of `henge bench` on a fake clock, with planted faults in two fake servers. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { type Driver, runOperation } from '../../../src/bench/load/index.js';
import { findingsOf, formatFigure, type Report } from '../../../src/bench/report/index.js';
import { parseReport } from '../../../src/bench/report/read.js';
import { reportOf } from '../../../src/cli/bench/cluster-report.js';
import { latencyText } from '../../../src/cli/bench/findings.js';
import { jobOf, type Options } from '../../../src/cli/bench/job.js';
import { Measurement } from '../../../src/cli/bench/measure.js';
import * as redis from '../../../src/cli/bench/redis/client.js';
import { drawSummary, drawVerdict, summaryOf } from '../../../src/cli/bench/summary.js';
import type { Target } from '../../../src/cli/bench/target.js';
import { problemsOf } from '../../../src/cli/bench/thresholds.js';
import { contender, rateCase, reportOf as reportWith } from '../../support/bench-report.js';

type Server = (call: number) => Promise<unknown>;
const after = (ms: number, value: unknown = 'v') => new Promise((resolve) => setTimeout(resolve, ms, value));
const fast: Server = () => after(1);
const slow: Server = () => after(4);
const refuse = () => Promise.reject(new Error('BUSY'));
let pausedMs = 0;
let membership = 'epoch 1';
const usage = () => ({ items: 0, bytes: 0, evictions: 0, membership });

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

async function onFakeClock<T>(work: () => Promise<T>): Promise<T> {
  pausedMs = 0;
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date'], now: 0 });
  vi.spyOn(performance, 'now').mockImplementation(() => Date.now() + pausedMs);
  vi.spyOn(Atomics, 'wait').mockImplementation((_cell, _at, _value, ms = 0) => {
    pausedMs += ms;
    return 'timed-out';
  });
  let isDone = false;
  const result = work().finally(() => (isDone = true));
  while (!isDone) await vi.advanceTimersToNextTimerAsync();
  return result;
}

/** Six turns of 20 calls for each side. */
async function run(servers: Server[], changes: Partial<Options> = {}, signal = new AbortController().signal) {
  const load = { keys: 2, valueBytes: 1, readRatio: 1, skew: 0, seed: 1, rate: 20, processes: 1, fill: true };
  const times = { duration: 6_000, warmup: 0, deadline: 20_000 };
  const options = { ...load, ...times, against: 'redis://127.0.0.1:1', ...changes } as Options;
  const job = await jobOf(options);
  // Each fake server stands in the place of its route.
  vi.spyOn(redis, 'openRedis').mockImplementation(async (_, route) => route as unknown as Driver);
  const nothing = async () => undefined;
  const targets = servers.map((server, at) => {
    let calls = 0;
    const route = { get: () => server(calls++), set: nothing, close: nothing };
    const side = { contender: contender(at ? 'redis' : 'henge'), route, notes: [], clear: nothing };
    return { ...side, before: at ? undefined : usage(), usage: async () => (at ? undefined : usage()) };
  });
  const measured = await onFakeClock(() => new Measurement(targets as unknown as Target[], job, options, signal).run());
  const report: Report = parseReport(JSON.parse(JSON.stringify(reportOf(measured, job, options))), 'report.json');
  return {
    report,
    json: summaryOf(measured, job, options),
    text: [...drawSummary(measured, job, options), ...drawVerdict(report)].join('\n'),
    problems: problemsOf(measured, options),
    outcomes: Object.fromEntries(findingsOf(report).map((finding) => [finding.case.metric, finding.outcome])),
  };
}

test.each([3_000, 15_000])('a stall of %i ms at the end of a turn delays all calls that are due in it', async (ms) => {
  const frozen: Server = (call) => after(call < 19 ? 1 : Math.max(1, 950 + ms - performance.now()));
  const { json, problems, outcomes } = await run([frozen, slow], { maxP99: 100 });
  expect(json.latencyMs.all.p90).toBeGreaterThan(ms - 700);
  expect([json.operations, json.against?.operations, problems.length]).toEqual([120, 120, 1]);
  expect(outcomes.p99).not.toBe('win');
});

test.each([1, 7, 100])('turns make the calls of an unbroken run at %i a second', async (rate) => {
  const { json } = await run([fast, () => after(35)], { rate, duration: 2_000 });
  expect([json.operations, json.against?.operations]).toEqual([2 * rate, 2 * rate]);
});

test('a load makes no call that is due after its end', async () => {
  const load = { rate: 1 / 3, durationMs: 2_000, firstDueMs: 2_000, inFlight: 1 };
  expect((await onFakeClock(() => runOperation(async () => 'hit', load))).calls).toBe(0);
});

test.each([0, 1])('side %i does not win on speed by missing', async (at) => {
  const { outcomes, text } = await run([slow, slow].with(at, (call) => after(1, call % 2 ? 'v' : null)));
  expect(outcomes).toMatchObject({ p50: 'unjudged', p99: 'unjudged', hitRatio: at ? 'win' : 'loss' });
  expect(text).toMatch(/served .* a hit ratio of 50 %/);
});

test.each([
  [0, 2],
  [1, 2],
  [0, 1],
  [1, 1],
])('nothing is judged if side %i fails one call in %i', async (at, every) => {
  const { outcomes, text } = await run([fast, fast].with(at, (call) => (call % every ? after(9) : refuse())));
  expect(new Set(Object.values(outcomes))).toEqual(new Set(['unjudged']));
  expect(text).toMatch(new RegExp(`median latency: not judged, since .*${at ? 'redis' : 'henge'}`));
});

test.each([{}, { maxP99: 100, maxFailures: { limit: 0, isShare: false } }])('a signal with %j', async (thresholds) => {
  const stop = new AbortController();
  const stopping: Server = (call) => after(1).finally(() => call === 50 && stop.abort());
  const { json, text, problems } = await run([stopping], thresholds, stop.signal);
  expect([json.isInterrupted, problems.length]).toEqual([true, Object.keys(thresholds).length]);
  expect(text).toContain('The run was interrupted');
});

test("the generator's pause is not blamed on a server", async () => {
  const pausing: Server = (call) => after(1).finally(() => (pausedMs += call === 2 ? 800 : 0));
  const { text, problems } = await run([pausing, fast], { maxP99: 100 });
  expect(problems).toEqual([expect.stringContaining('The generator paused')]);
  expect(text).toContain('The generator paused');
  expect(text).not.toContain('stalled');
});

test('the rate in the JSON leaves out failed calls, as that of the text does', async () => {
  const { json } = await run([(call) => (call % 2 === 0 ? refuse() : after(1))]);
  expect(json).toMatchObject({ operations: 120, perSecond: 10 });
});

test('failures outside the measurement are named, and leave the status', async () => {
  const server: Server = (call) => (call < 3 || call === 140 ? refuse() : after(1));
  const { text, problems } = await run([server], { warmup: 1_000, report: 'report.json' });
  expect(text).toMatch(/In the warm-up, 3 of 20 calls failed: 3 BUSY.*At 4 calls per second .*1 BUSY/s);
  expect(problems).toEqual([]);
});

test.each([3, 30, 141])("the server's reason for refusing call %i is in every output", async (refused) => {
  const server: Server = (call) => (call === refused ? Promise.reject(new Error('ERR quota\x1b[2J')) : after(1));
  const { text, json, report } = await run([server], { warmup: 1_000, report: 'report.json' });
  for (const output of [text, json.notes.join(), report.notes?.join()]) expect(output).toContain('ERR quota');
  expect(text).not.toContain('\x1b[2J');
});

test("the report's command has the deadline and the thresholds", async () => {
  const { report } = await run([fast], { maxP99: 2.5, maxFailures: { limit: 0.07, isShare: true } });
  expect(report.command).toContain('--warmup 0ms --deadline 20000ms --max-p99 2.5ms --max-failures 7%');
});

test.each([13.35, 13.3502, 13.3498, 1.005])('%d ms reads the same in the table and the verdict', (ms) => {
  expect(latencyText(ms)).toBe(formatFigure(ms, 'ms'));
});

test('a verdict says when its rounds and its figures disagree', () => {
  const steady = rateCase({ henge: [4, 4, 4], redis: [4, 4, 4] }, { overall: { henge: 3, redis: 4 } });
  expect(findingsOf(reportWith([steady]))[0]?.text).toContain('a few rounds were unlike the rest');
});

test.each([
  ['2s', 'unjudged'],
  ['1h', 'loss'],
])('with a TTL of %s, a lower hit ratio is %s', async (ttl, outcome) => {
  const folder = mkdtempSync(join(tmpdir(), 'two-sides-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const workload = join(folder, 'short.yaml');
  writeFileSync(workload, `keys: 2\nmix:\n  get: 100%\nttl: ${ttl}\n`);
  const missing: Server = (call) => after(1, call % 2 === 0 ? 'v' : null);
  const { outcomes, text } = await run([missing, fast], { workload });
  expect([outcomes.hitRatio, /TTLs ran on/.test(text)]).toEqual([outcome, outcome === 'unjudged']);
});

test("a failover in the other side's turn is told beside the verdict", async () => {
  const failing: Server = () => {
    membership = 'epoch 2, without b';
    return after(1);
  };
  membership = 'epoch 1';
  const { json, text } = await run([fast, failing]);
  expect(json.caveats).toEqual([expect.stringContaining('from epoch 1 to epoch 2, without b')]);
  expect(text).toContain('changed during the run');
});
