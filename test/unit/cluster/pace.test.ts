/** Real streams and their pace, with a model of nodes and network on a clock that the test moves. */
import { expect, test } from 'vitest';
import type { WorkerEnv } from '../../../src/cluster/worker/env.js';
import { Headroom, SHARE_MIN } from '../../../src/cluster/worker/headroom.js';
import { ItemStream } from '../../../src/cluster/worker/item-stream.js';
import { Pace } from '../../../src/cluster/worker/pace.js';
import type { Answer } from '../../../src/cluster/worker/peer-frames.js';
import type { PeerLink } from '../../../src/cluster/worker/peers.js';
import { readRequest, Status } from '../../../src/protocol/index.js';

/** Both the walk and the receiver get through 100 MB a second. */
const BYTES_PER_MS = 100_000;
const ITEM_BYTES = 128;
const TICK_MS = 100;
const NOTHING = Buffer.alloc(0);

/** The part of its time that a node spends on requests; 0: it has none. */
interface Loads {
  readonly sender?: number;
  readonly receiver?: number;
}

interface Setting extends Loads {
  readonly roundTripMs?: number;
  readonly senders?: number;
  /** The receiver does not report its load. */
  readonly isReleased?: boolean;
  /** Further time that batches wait at the receiver. */
  readonly queueMs?: number;
  /** Time that a step of the walk waits for a processor, and so do two of three answers. */
  readonly preemptedMs?: number;
}

class World {
  nowMs = 1_000;
  readonly paces: Pace[] = [];
  #events: { readonly atMs: number; readonly run: () => void }[] = [];
  #receivedBytes = 0;
  #receiverFreeAtMs = 0;
  #batches = 0;

  constructor(private readonly setting: Setting) {
    for (let sender = 0; sender < (setting.senders ?? 1); sender++) this.#addSender();
  }

  /** The part of the receiver's time that the streams take in a second, after one to settle. */
  share(): number {
    this.run(1_000);
    return this.run(1_000) / BYTES_PER_MS / 1_000;
  }

  /** Returns the bytes that were sent meanwhile. */
  run(ms: number): number {
    const [untilMs, before] = [this.nowMs + ms, this.#receivedBytes];
    for (let next = this.#events[0]; next !== undefined && next.atMs <= untilMs; next = this.#events[0]) {
      this.#events.shift();
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.run();
    }
    this.nowMs = Math.max(this.nowMs, untilMs);
    return this.#receivedBytes - before;
  }

  #at(atMs: number, run: () => void): void {
    this.#events.splice(this.#events.findLastIndex((event) => event.atMs <= atMs) + 1, 0, { atMs, run });
  }

  #addSender(): void {
    const { sender = 0, senders = 1, preemptedMs = 0 } = this.setting;
    let threadMs = 0;
    const collect = (_segment: number, _mask: number, _cursor: number, _sinceMs: number, room: number) => {
      // The world has one clock, so only a single sender's walk can take time.
      const workMs = senders === 1 ? room / BYTES_PER_MS : 0;
      threadMs += workMs;
      this.nowMs += workMs + preemptedMs;
      return { bytes: Buffer.allocUnsafe(room), items: room / ITEM_BYTES, next: 1 };
    };
    const env = {
      rebalanceBytesPerSecond: 0,
      arena: { slots: 16, slotsPerSegment: 16, requests: () => (sender > 0 ? this.nowMs * 5 : 0) },
      native: { collect, busyMs: () => this.nowMs * sender, threadMs: () => threadMs },
      monoMs: () => this.nowMs,
      later: (ms: number, run: () => void) => this.#at(this.nowMs + ms, run),
    } as unknown as WorkerEnv;
    const pace = new Pace(env);
    const link = { send: this.#receive, has: () => true } as unknown as PeerLink;
    const portions = [{ slots: Buffer.alloc(2, 0xff), sinceMs: 0 }];
    const onEnd = (end: string) => expect.unreachable(`the stream ended: ${end}`);
    const stream = new ItemStream(env, { link, epoch: 1, portions, lane: pace.laneOf(link), onEnd });
    const tick = (): void => {
      this.#at(this.nowMs + TICK_MS, tick);
      pace.look(this.nowMs);
      stream.pump();
    };
    this.paces.push(pace);
    this.#at(this.nowMs, tick);
  }

  readonly #receive = (frame: Buffer, onAnswer: (answer: Answer) => void): void => {
    const { receiver = 0, roundTripMs = 0.1, isReleased = false, queueMs = 0, preemptedMs = 0 } = this.setting;
    const { length } = readRequest(frame, 0).value;
    this.#receivedBytes += length;
    this.#receiverFreeAtMs = Math.max(this.#receiverFreeAtMs, this.nowMs + roundTripMs / 2) + length / BYTES_PER_MS;
    const load = Buffer.alloc(16);
    load.writeBigUInt64LE(BigInt(Math.round((this.nowMs * receiver + this.#receivedBytes / BYTES_PER_MS) * 1e6)), 0);
    load.writeBigUInt64LE(BigInt(receiver > 0 ? Math.round(this.nowMs * 5) : 0), 8);
    const answer = { status: Status.OK, extras: NOTHING, value: length === 0 && !isReleased ? load : NOTHING };
    const lateMs = length === 0 ? 0 : queueMs + (this.#batches++ % 3 === 0 ? 0 : preemptedMs);
    this.#at(this.#receiverFreeAtMs + roundTripMs / 2 + lateMs, () => onAnswer(answer));
  };
}

const shareWith = (setting: Setting): number => new World(setting).share();
const LIGHT: Loads = { sender: 0.05, receiver: 0.05 };

test('without requests a stream goes as fast as the nodes can', () => {
  expect(shareWith({})).toBeGreaterThan(0.8);
});

test('a light load leaves a stream a quarter of the time or more, and keeps half of it', () => {
  expect(shareWith(LIGHT)).toSatisfy((share: number) => share > 0.25 && share < 0.5);
});

test.each(['sender', 'receiver'])('a stream slows down as the %s gets busier, but never stops', (side) => {
  const shares = [0.05, 0.5, 1].map((load) => shareWith({ [side]: load }));
  expect(shares).toEqual([...shares].sort((a, b) => b - a));
  expect(shares[1]).toBeLessThan(0.2);
  expect(shares[2]).toSatisfy((share: number) => share > SHARE_MIN * 0.8 && share < SHARE_MIN * 1.2);
});

test.each([
  [2, {}],
  [2, LIGHT],
  [10, LIGHT],
])('a round trip of %d ms costs less than a fifth of the speed, under %j', (roundTripMs, loads) => {
  expect(shareWith({ ...loads, roundTripMs })).toBeGreaterThan(shareWith(loads) * 0.8);
});

test('a stream backs off when its batches are delayed at a receiver that is not busy itself', () => {
  expect(shareWith({ ...LIGHT, queueMs: 2 })).toBeLessThan(shareWith(LIGHT) / 4);
});

test('waiting for a processor is not counted as work', () => {
  const busy = { sender: 0.5, receiver: 0.5 };
  expect(shareWith({ ...busy, preemptedMs: 0.5 })).toBeGreaterThan(shareWith(busy) * 0.8);
});

test('many senders together leave a receiver idle time', () => {
  expect(shareWith({ ...LIGHT, senders: 12 })).toSatisfy((share: number) => share > 0.25 && share < 0.75);
});

test('a receiver that reports no load is taken to be as busy as the sender', () => {
  expect(shareWith({ isReleased: true })).toBeGreaterThan(0.8);
  expect(shareWith({ ...LIGHT, isReleased: true, roundTripMs: 2 })).toBeGreaterThan(0.25);
  expect(shareWith({ ...LIGHT, isReleased: true, queueMs: 2 })).toBeLessThan(0.1);
});

test("an operator's pause stops a stream until it is lifted, and an operator's limit holds", () => {
  const world = new World(LIGHT);
  world.run(500);
  world.paces[0]?.adopt({ isPaused: true });
  expect(world.run(2_000)).toBe(0);
  world.paces[0]?.adopt({ isPaused: false, bytesPerSecond: 1e6 });
  expect(world.run(10_000) / 1e7).toBeCloseTo(1, 1);
});

test('a node counts as serving until two recent readings show otherwise, and for half a second after a burst', () => {
  const headroom = new Headroom();
  const isServingAt = (nowMs: number, requests: number): boolean => {
    headroom.read({ busyMs: 0, requests }, nowMs);
    return headroom.isServing;
  };
  expect([isServingAt(0, 1_000), isServingAt(20, 1_003)]).toEqual([true, false]);
  expect([isServingAt(40, 1_011), isServingAt(440, 1_011), isServingAt(640, 1_011)]).toEqual([true, true, false]);
  expect([isServingAt(60_000, 1_011), isServingAt(60_020, 1_011)]).toEqual([true, false]);
});
