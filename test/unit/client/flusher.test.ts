/** When the batches of several links are written. */
import { setImmediate as iteration } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Deadlines } from '../../../src/client/base/deadlines.js';
import { eventLoop, takeTimeFrom } from '../../../src/client/base/timers.js';
import { type Flushed, Flusher, HOLD_MS_MAX } from '../../../src/client/connection/flusher.js';
import { LoopLoad } from '../../../src/client/connection/loop-load.js';

const tick = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve));

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] });
  takeTimeFrom(globalThis);
});

afterEach(() => {
  takeTimeFrom();
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** A first wave has gone to so many nodes. `respond` lets some of them respond, and their callers write to all. */
async function afterWave(nodes: number, last: Partial<Flushed> = {}) {
  const flusher = new Flusher(
    new Deadlines(
      () => Date.now(),
      () => false,
    ),
  );
  const flush = vi.fn(() => true);
  const usual = { wave: 'responded', isUrgent: false, isQuickBatch: true, roundTripMs: 1, flush } as const;
  const links = Array.from(
    { length: nodes },
    (_, at): Flushed => ({ ...usual, endTick() {}, flushRenewals() {}, ...(at === nodes - 1 && last) }),
  );
  const write = (): Promise<void> => {
    for (const link of links) flusher.schedule(link);
    return tick();
  };
  const respond = async (from: number, to?: number): Promise<void> => {
    for (const link of links.slice(from, to)) flusher.responded(link);
    await write();
  };
  await write();
  return { flusher, links, respond, waves: () => flush.mock.calls.length / nodes };
}

it.for([3, 6, 12])('with %i nodes the next wave goes right after the last response', async (nodes) => {
  const { respond, waves } = await afterWave(nodes);
  await respond(0, -1);
  await iteration();
  expect(waves()).toBe(1);
  await respond(-1);
  expect(waves()).toBe(2);
});

it.for([{ roundTripMs: 5 }, { isQuickBatch: false }, { isUrgent: true }])(
  'no wave is held for a link with %o',
  async (last) => {
    const { respond, waves } = await afterWave(3, last);
    await respond(0, -1);
    await iteration();
    expect(waves()).toBe(2);
  },
);

it('a node that falls silent holds up one wave, and no further one', async () => {
  const { respond, waves } = await afterWave(3);
  await respond(0, -1);
  await iteration();
  vi.advanceTimersByTime(HOLD_MS_MAX);
  expect(waves()).toBe(2);
  await respond(0, -1);
  expect(waves()).toBe(3);
});

it('a pause just before a wave that has waited for a poll makes it wait for another', async () => {
  const { respond, waves } = await afterWave(1);
  vi.advanceTimersByTime(100);
  await respond(0);
  await iteration();
  vi.advanceTimersByTime(15_000);
  await iteration();
  expect(waves()).toBe(1);
  await iteration();
  expect(waves()).toBe(2);
});

/** A first wave is in flight, and the event loop has worked for this share of the time since. Further calls follow. */
async function whileBusy(share: number, nodes = 3, last: Partial<Flushed> = {}) {
  const activeMs = vi.spyOn(eventLoop, 'activeMs').mockReturnValue(0);
  const client = await afterWave(nodes, last);
  vi.advanceTimersByTime(10);
  activeMs.mockReturnValue(10 * share);
  await client.respond(0, 0);
  await iteration();
  return client;
}

it('a busy event loop keeps one wave in flight, and writes the next at the end of an iteration', async () => {
  const { respond, waves } = await whileBusy(0.9);
  await respond(0);
  expect(waves()).toBe(1);
  await iteration();
  expect(waves()).toBe(2);
});

it('a busy event loop takes all responses, then lets their callers go on, and then writes the next wave', async () => {
  const { flusher, links, waves } = await whileBusy(0.9);
  const seen: number[] = [];
  for (const link of links) {
    flusher.putOff(() => {
      flusher.responded(link);
      queueMicrotask(() => seen.push(links.filter(({ wave }) => wave === 'responded').length));
    });
  }
  await iteration();
  expect([seen, waves()]).toEqual([[3, 3, 3], 2]);
});

it('a busy event loop takes the responses that it has put off before it writes after a pause', async () => {
  const { flusher, respond, waves } = await whileBusy(0.9, 3, { isUrgent: true });
  const seen: number[] = [];
  flusher.putOff(() => seen.push(waves()));
  vi.advanceTimersByTime(15_000);
  vi.mocked(eventLoop.activeMs).mockReturnValue(15_000);
  await respond(0, 0);
  expect(flusher.gathersResponses).toBe(false);
  await iteration();
  await iteration();
  expect([seen, waves()]).toEqual([[2], 3]);
});

it.for([
  [10, true],
  [100, false],
] as const)('an event loop whose callbacks compute for %i ms counts as busy: %s', ([ms, isBusy]) => {
  const activeMs = vi.spyOn(eventLoop, 'activeMs').mockReturnValue(0);
  const load = new LoopLoad(0);
  activeMs.mockReturnValue(ms);
  load.tick(true, ms);
  expect(load.isBusy).toBe(isBusy);
});

it('a busy event loop holds a wave only briefly, and none once it is idle again', async () => {
  const { respond, waves } = await whileBusy(0.9);
  expect(waves()).toBe(1);
  vi.advanceTimersByTime(HOLD_MS_MAX);
  expect(waves()).toBe(2);
  vi.advanceTimersByTime(10);
  await respond(0);
  expect(waves()).toBe(3);
});

it.for([
  ['a light load', 0.6, 3, {}],
  ['a single node', 0.9, 1, {}],
  ['an urgent batch', 0.9, 3, { isUrgent: true }],
] as const)('%s does not wait for the wave in flight', async ([, share, nodes, last]) => {
  expect((await whileBusy(share, nodes, last)).waves()).toBe(2);
});

it('a wave that a busy event loop holds is written if the process exits', async () => {
  const { waves } = await whileBusy(0.9);
  for (const listener of process.listeners('exit')) if (listener.name === 'flushAll') listener(0);
  expect(waves()).toBe(2);
});
