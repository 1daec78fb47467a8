import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test, vi } from 'vitest';
import { coresIn } from '../../../bench/compare/contenders/conditions.js';
import { coresFor, differencesOf, findProgram } from '../../../bench/compare/contenders/index.js';
import { planComparison, type Wishes } from '../../../bench/compare/index.js';
import { Progress } from '../../../bench/compare/progress.js';
import { equalRate } from '../../../bench/compare/speed/schedule.js';
import { type Scored, scoresOf } from '../../../bench/compare/speed/scores.js';
import { warmUp } from '../../../bench/compare/warm-up.js';
import { problemOf } from '../../../bench/outputs.js';
import { TOPICS } from '../../../bench/publish/topics.js';
import { CleanUps } from '../../../rig/clean-ups.js';

const folder = mkdtempSync(join(tmpdir(), 'compare-test-'));
afterAll(() => rmSync(folder, { recursive: true }));

describe('the scores of a round', () => {
  const sound: Scored = {
    calls: 10_000,
    failed: 0,
    reads: 10_000,
    hits: 10_000,
    misses: 0,
    seconds: 1,
    cpuUsPerCall: 10,
    serverCpuSeconds: 0.05,
    latencyMs: { p50: 1, p99: 2 },
  };
  const hasty = { ...sound, calls: 20_000, latencyMs: { p50: 0.1, p99: 0.2 } };
  const missing = { ...hasty, reads: 20_000, hits: 5_000, misses: 15_000 };

  test('CPU per call is that of the client and the servers', () => {
    expect(scoresOf([sound], true)).toEqual([{ rate: 10_000, cpuPerCall: 15, p50: 1, p99: 2, hasExtraMisses: false }]);
  });

  test('a side gains nothing from calls that fail quickly', () => {
    const [, score] = scoresOf([sound, { ...hasty, failed: 15_000, reads: 5_000, hits: 5_000 }], true);
    expect(score).toMatchObject({ rate: 5_000, cpuPerCall: 50, p50: 1, p99: 2 });
  });

  test('a side gains nothing from keys that it lost', () => {
    expect(scoresOf([sound, missing], true)[1]).toEqual({
      rate: 5_000,
      cpuPerCall: 50,
      p50: 1,
      p99: 2,
      hasExtraMisses: true,
    });
  });

  test('misses count if all sides have them, or if each costs a write', () => {
    expect(scoresOf([missing, missing], true)[1]?.rate).toBe(20_000);
    expect(scoresOf([sound, missing], false)[1]?.rate).toBe(20_000);
  });

  test('a side without any success has finite figures, and the worst', () => {
    const dead = { ...sound, failed: 10_000, reads: 0, hits: 0, latencyMs: { p50: 0, p99: 0 } };
    expect(scoresOf([sound, dead], true)[1]).toMatchObject({ rate: 0, cpuPerCall: 150_000, p50: 1000, p99: 1000 });
  });
});

test.each([
  [0, 100],
  [5_999, 1_000],
  [6_000, 2_000],
  [100_000, 20_000],
  [150_000, 50_000],
])('if the slowest product makes %i calls a second, latency is measured at %i', (slowest, rate) => {
  expect(equalRate(slowest)).toBe(rate);
});

test.each([
  [10_000, 1],
  [300, 4],
])('a warm-up of 1,000 calls at %i a round takes %i rounds', async (calls, rounds) => {
  const round = vi.fn(async () => ({ calls }));
  await warmUp(1_000, round);
  expect(round).toHaveBeenCalledTimes(rounds);
});

test('no side stands idle while another one warms up', async () => {
  const order: number[] = [];
  const side = (calls: number) => async () => {
    order.push(calls);
    return { calls };
  };
  await warmUp(1_000, side(1_000), side(500));
  expect(order).toEqual([1_000, 500, 1_000, 500]);
});

describe('the conditions', () => {
  test.each([
    ['3', 3, { servers: [3], load: [3] }],
    ['0-1', 3, { servers: [0], load: [1] }],
    ['2,4-6', 3, { servers: [2, 4, 5], load: [6] }],
    ['0-7', 1, { servers: [0], load: [6, 7] }],
  ])('the allowed cores %s are divided for %i nodes', (list, nodes, cores) => {
    expect(coresFor(nodes, coresIn(`Name:\tnode\nCpus_allowed_list:\t${list}\n`))).toEqual(cores);
  });

  test('an unequal condition is named with every side', () => {
    const peer = { cores: '0', priority: 'ordinary, nice 0', memoryBytes: 2 ** 28, copies: 2, items: 1, evictions: 0 };
    const all = new Map(Object.entries({ Henge: { ...peer, priority: 'real-time', items: 2 }, Redis: peer }));
    expect(differencesOf(all)).toEqual([
      'The conditions were NOT equal. Highest priority: real-time for Henge; ordinary, nice 0 for Redis.',
    ]);
  });
});

test('the newest Redis is chosen, and Valkey is not taken for one', () => {
  const folders = ['Redis server v=8.8.0', 'Valkey server v=9.1.0', 'Redis server v=8.10.1'].map((told, index) => {
    const bin = join(folder, `bin${index}`);
    mkdirSync(bin);
    for (const name of ['redis-server', 'redis-cli']) {
      writeFileSync(join(bin, name), `#!/bin/sh\necho ${told}\n`, { mode: 0o755 });
    }
    return bin;
  });
  expect(findProgram('redis', folders)).toMatchObject({ name: 'Redis 8.10.1', cli: join(folder, 'bin2/redis-cli') });
  expect(findProgram('valkey', folders)).toBeUndefined();
});

describe('the command line', () => {
  test.each([
    [{ only: 'single,speed' }, /^--only takes .*single, replicated, .*not "speed"/],
    [{ against: '' }, /^--against takes redis, valkey, memcached, henge, not ""/],
    [{ workload: ['session'] }, /no such file or preset/],
    [{ workload: ['objects', 'sessions'] }, /Two workloads are named "sessions"/],
  ])('%j is refused', async (wishes, message) => {
    await expect(planComparison(wishes)).rejects.toThrow(message);
  });

  test('a quick run has fewer workloads and parts, unless they are asked for', async () => {
    const planned = async (wishes: Wishes) => {
      const { parts, workloads } = await planComparison({ ...wishes, quick: true });
      return [parts.some(({ name }) => name === 'slow'), workloads.map(({ name }) => name)];
    };
    expect(await planned({})).toEqual([false, ['objects']]);
    expect(await planned({ only: 'slow', workload: ['rows', 'html'] })).toEqual([true, ['rows', 'html']]);
  });

  test('a run has the parts of all published cases, and others only if they are asked for', async () => {
    const namesIn = async (wishes: Wishes) => (await planComparison(wishes)).parts.map(({ name }) => name);
    const usual = await namesIn({});
    const ofPlainCalls = ['single', 'replicated', 'memory', 'hits'];
    const published = Object.values(TOPICS).flatMap((ids) => ids.map((id) => id.split('/')[0]));
    expect(new Set(usual)).toEqual(new Set(published.flatMap((name) => (name === 'sessions' ? ofPlainCalls : name))));
    expect(await namesIn({ only: 'all' })).toEqual(expect.arrayContaining([...usual, 'calls-deployed', 'next']));
  });

  test('files that cannot be written are found without touching any', () => {
    const [file, before] = [join(folder, 'out'), readdirSync(folder)];
    expect(problemOf({ json: file, html: `${file}.html` })).toBeUndefined();
    expect(problemOf({ html: folder })).toMatch(/--html .*: it is a folder/);
    expect(problemOf({ json: join(file, 'a.json') })).toMatch(/there is no folder/);
    expect(problemOf({ json: file, html: `${folder}/./out` })).toMatch(/the same file/);
    expect(problemOf({ json: file }, [file])).toMatch(/it is a workload/);
    expect(readdirSync(folder)).toEqual(before);
  });
});

describe('the progress', () => {
  function watch(screen: { isTTY?: boolean; columns?: number }): string[] {
    const written: string[] = [];
    let nowMs = 0;
    const progress = new Progress([120, 60], { ...screen, write: (text) => written.push(text) }, () => nowMs);
    progress.beginPart('first');
    nowMs = 180_000;
    progress.show('half as fast\x1b[2J', 0.5);
    progress.show('right after');
    progress.close();
    progress.note('too late');
    return written;
  }

  test('a pipe gets a few plain lines, with the time left at the pace so far', () => {
    const lines = watch({});
    expect(lines).toEqual([
      '# 0:00, about 3:00 left: first\n',
      expect.stringMatching(/^# 3:00, about 4:00 left: half/),
    ]);
    expect(lines.join('')).not.toContain('\x1b');
  });

  test('a terminal gets one line that fits, and is left clean', () => {
    const lines = ['0:00, about 3:00 left: f', '3:00, about 4:00 left: h', '3:00, about 4:00 left: r', ''];
    expect(watch({ isTTY: true, columns: 25 })).toEqual(lines.map((line) => `\r\x1b[K${line}`));
  });
});

test('an interrupt waits for the clean-ups that are under way', async () => {
  const { defer, undo } = new CleanUps();
  const done: string[] = [];
  defer(() => void done.push('folder'));
  defer(() => new Promise(setImmediate).then(() => void done.push('server')));

  void undo();
  await undo();

  expect(done).toEqual(['server', 'folder']);
});
