/** How often a worker's background work runs, by a virtual clock. */
import { beforeEach, expect, it } from 'vitest';
import { Ticks } from '../../../src/cluster/worker/ticks.js';

let nowMs: number;
let timers: { readonly atMs: number; readonly run: () => void }[];
let ranAtMs: number[];
let ticks: Ticks;

beforeEach(() => {
  nowMs = 1_000;
  timers = [];
  ranAtMs = [];
  const later = (delayMs: number, run: () => void): void => void timers.push({ atMs: nowMs + delayMs, run });
  ticks = new Ticks({ monoMs: () => nowMs, later }, () => ranAtMs.push(nowMs));
  ticks.begin();
});

function advance(ms: number): void {
  const endMs = nowMs + ms;
  for (;;) {
    const next = timers.reduce((first, timer) => (timer.atMs < first.atMs ? timer : first), {
      atMs: Number.POSITIVE_INFINITY,
      run: () => {},
    });
    if (next.atMs > endMs) break;
    timers = timers.filter((timer) => timer !== next);
    nowMs = next.atMs;
    next.run();
  }
  nowMs = endMs;
}

it('is ten times a second at first, and twice a second when nothing stirs the node', () => {
  advance(1_000);
  expect(ranAtMs).toHaveLength(11);
  advance(2_000);
  ranAtMs.length = 0;
  advance(5_000);
  expect(ranAtMs).toHaveLength(10);
});

it('is at once when an idle node gets something to do, and ten times a second from then on', () => {
  advance(10_100);
  ranAtMs.length = 0;
  const stirredAtMs = nowMs;
  ticks.noticeActivity();
  advance(200);
  expect(ranAtMs.map((ms) => ms - stirredAtMs)).toEqual([0, 100, 200]);
});

it('is not more often when the node is stirred all the time', () => {
  for (let times = 0; times < 100; times++) {
    ticks.noticeActivity();
    advance(10);
  }
  expect(ranAtMs).toHaveLength(11);
});

it('is within milliseconds when a rebalance waits for it, and at the usual pace afterwards', () => {
  advance(1_030);
  ranAtMs.length = 0;
  const hurriedAtMs = nowMs;
  ticks.hurry();
  advance(210);
  expect(ranAtMs.map((ms) => ms - hurriedAtMs)).toEqual([5, 105, 205]);
});
