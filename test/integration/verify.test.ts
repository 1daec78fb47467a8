/**
 * `henge verify` on real nodes that are killed meanwhile: it finds every promised write, and notices those that are
 * lost.
 */
// @module-tag slow
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { commandFor, type Finished } from '../../rig/command.js';
import { MAIN } from '../../rig/paths.js';
import { Henge } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';

const TIMEOUT_MS = 90_000;

interface Result {
  readonly lost: number;
  readonly stale: number;
  readonly foreign: number;
  readonly failed: number;
  readonly unread: number;
  readonly evicted: number;
  readonly slow: number;
  readonly p99Ms: number;
  readonly longestMs: number;
  readonly reads: number;
  readonly writes: number;
  readonly verdict: string;
  readonly epochs: readonly [number, number];
  readonly quiet: { readonly count: number };
  readonly during: { readonly count: number };
  readonly examples: readonly { readonly kind: string; readonly key: string }[];
}

const resultOf = ({ stdout }: Finished): Result => JSON.parse(stdout) as Result;

/** Starts `henge verify`, and waits until it has written its keys. */
async function begin({ seeds }: TestCluster, ...words: string[]): Promise<{ readonly outcome: Promise<Finished> }> {
  const outcome = commandFor(seeds.join(','))('verify', '--json', '--keys', '300', '--rate', '600', ...words);
  await hasKeys(seeds, 200);
  return { outcome };
}

async function hasKeys(seeds: readonly string[], least: number): Promise<void> {
  await using client = await Henge.connect({ seeds, deadlineMs: 20_000 });
  for (let count = 0; count < least; await sleep(20)) {
    count = 0;
    for await (const _ of client.scan()) count++;
  }
}

test('a cluster without faults passes, and has no more keys than before', {
  tags: ['smoke'],
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await TestCluster.start('abc', '--rf=2', '--workers=1');
  const henge = commandFor(cluster.seeds.join(','));
  const outcome = await henge('verify', '--json', '--keys=200', '--rate=500', '--duration=2s', '--allow=slow');
  const result = resultOf(outcome);
  expect(result).toMatchObject({ lost: 0, stale: 0, foreign: 0, failed: 0, evicted: 0, unread: 0, verdict: 'passed' });
  expect(outcome).toMatchObject({ status: 0, stderr: '' });
  expect(result.reads).toBeGreaterThan(500);
  expect(result.writes).toBeGreaterThan(200);
  expect(result.quiet.count + result.during.count).toBe(result.reads + result.writes);
  expect((await henge('scan', 'henge-verify:')).stdout).toBe('');
});

test('uneven data passes too, and is removed', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await TestCluster.start('ab', '--rf=2', '--workers=2');
  const henge = commandFor(cluster.seeds.join(','));
  const { outcome } = await begin(cluster, '--uneven', '--duration=3s', '--allow=slow');
  expect((await henge('scan', 'henge-verify:')).stdout).toMatch(/:\{one\}:\d+$/m);
  expect(resultOf(await outcome)).toMatchObject({ lost: 0, stale: 0, foreign: 0, failed: 0, verdict: 'passed' });
  expect((await henge('scan', 'henge-verify:')).stdout).toBe('');
});

test('its keys are removed also if the terminal is closed', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await TestCluster.start('a', '--workers=1');
  const henge = commandFor(cluster.seeds.join(','));
  const words = ['verify', '--seeds', cluster.seeds.join(','), '--keys=50', '--duration=60s'];
  const verify = spawn(process.execPath, [MAIN, ...words], { stdio: 'ignore' });
  await hasKeys(cluster.seeds, 1);
  verify.kill('SIGHUP');
  await once(verify, 'exit');
  expect((await henge('scan', 'henge-verify:')).stdout).toBe('');
});

test('a killed node loses no write that was acknowledged at quorum', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await TestCluster.start('abc', '--rf=2', '--workers=1', '--lease-ttl=1s');
  const words = ['--level=quorum', '--duration=6s', '--deadline=5s', '--slow-ms=20', '--allow=failed,slow'];
  const { outcome } = await begin(cluster, ...words);
  cluster.node('c').killAll();
  const result = resultOf(await outcome);
  expect(result).toMatchObject({ lost: 0, stale: 0, foreign: 0, unread: 0, verdict: 'passed' });
  expect(result.examples).toEqual([]);
  expect((await outcome).status).toBe(0);
  // The report shows that the epoch changed.
  expect(result.epochs[1]).toBeGreaterThan(result.epochs[0]);
  expect(result.during.count).toBeGreaterThan(0);
  expect(result.failed + result.slow).toBeGreaterThan(0);
});

test('a killed node that returns empty has lost the keys that only it had', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await TestCluster.start('abc', '--rf=1', '--workers=1', '--lease-ttl=1s');
  const { outcome } = await begin(cluster, '--duration=7s', '--allow=failed,slow');
  cluster.node('c').killAll();
  await cluster.startNode('c');
  const result = resultOf(await outcome);
  expect((await outcome).status).toBe(1);
  expect(result.verdict).toBe('lost');
  // About a third of the keys, some of which were deleted anyway.
  expect(result.lost).toBeGreaterThan(30);
  expect(result.lost).toBeLessThan(170);
  // A key that was missing once and found later counts as stale.
  expect(result.examples.length).toBeGreaterThan(0);
  for (const { kind, key } of result.examples) {
    expect(['lost', 'stale']).toContain(kind);
    expect(key).toMatch(/^henge-verify:[0-9a-f]{8}:\d+$/);
  }
});

test('calls fail while a dead node has the only copy of their keys', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await TestCluster.start('abc', '--rf=1', '--workers=1', '--on-partition=fence');
  const { outcome } = await begin(cluster, '--duration=4s', '--deadline=400ms');
  cluster.node('c').killAll();
  const result = resultOf(await outcome);
  expect((await outcome).status).toBe(1);
  expect(result.verdict).toBe('failed');
  expect(result).toMatchObject({ lost: 0, stale: 0, foreign: 0 });
  expect(result.unread).toBeGreaterThan(50);
});
