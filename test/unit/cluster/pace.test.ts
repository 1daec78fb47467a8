/** Real streams and their pace, with a model of engines and network on a clock that the test moves. */
import { expect, test } from 'vitest';
import type { WorkerEnv } from '../../../src/cluster/worker/env.js';
import { Headroom, SHARE_MIN } from '../../../src/cluster/worker/headroom.js';
import { ItemStream } from '../../../src/cluster/worker/item-stream.js';
import { Pace } from '../../../src/cluster/worker/pace.js';
import type { Answer } from '../../../src/cluster/worker/peer-frames.js';
import type { PeerLink } from '../../../src/cluster/worker/peers.js';
import { Status } from '../../../src/protocol/index.js';
import type { RoundTrip, StreamOrder } from '../../../src/store/index.js';

/** Both the walk and the receiver get through 100 MB a second. */
const BYTES_PER_MS = 100_000;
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

/** A sender's engine, as far as the pace can tell (native/server/streams/stream_pace.h). */
interface Engine {
  isPaused: boolean;
  bytesPerSecond: number;
  share: number;
  openAtMs: number;
  workedMs: number;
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
    const { sender = 0 } = this.setting;
    const engine: Engine = { isPaused: false, bytesPerSecond: 0, share: 1_000, openAtMs: 0, workedMs: 0 };
    const env = {
      rebalanceBytesPerSecond: 0,
      arena: { requests: () => (sender > 0 ? this.nowMs * 5 : 0) },
      native: {
        busyMs: () => this.nowMs * sender + engine.workedMs,
        paceStreams: (isPaused: boolean, bytesPerSecond: number, share: number) =>
          Object.assign(engine, { isPaused, bytesPerSecond, share }),
      },
      monoMs: () => this.nowMs,
    } as unknown as WorkerEnv;
    const pace = new Pace(env);
    const run = (order: StreamOrder, onAnswer: (answer: Answer) => void) => this.#stream(engine, order, onAnswer);
    const link = { stream: run, has: () => true } as unknown as PeerLink;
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

  #stream(engine: Engine, order: StreamOrder, onAnswer: (answer: Answer) => void): number {
    const beganAtMs = this.nowMs;
    const latest: RoundTrip[] = [];
    const bytes = order.stepBytes;
    let [underWay, nextAtMs] = [0, 0];
    this.#send(0, (value) => {
      const [probeMs, untilMs] = [this.nowMs - beganAtMs, this.nowMs + order.forMs];
      const step = (): void => {
        const atMs = Math.max(nextAtMs, engine.openAtMs);
        if (engine.isPaused || Math.max(this.nowMs, atMs) >= untilMs) {
          const report = { next: order.from, isComplete: false, items: 0, bytes: 0, probeMs, latest };
          const end = () => onAnswer({ status: Status.OK, extras: NOTHING, value, report });
          if (underWay === 0) this.#at(Math.max(untilMs, nextAtMs), end);
          return;
        }
        if (underWay >= order.window) return;
        const [workMs, { preemptedMs = 0 }] = [bytes / BYTES_PER_MS, this.setting];
        const fromMs = Math.max(this.nowMs, atMs);
        const limitMs = engine.bytesPerSecond === 0 ? 0 : (bytes * 1_000) / engine.bytesPerSecond;
        const sentAtMs = fromMs + workMs + preemptedMs;
        engine.workedMs += workMs;
        engine.openAtMs = Math.max(sentAtMs, fromMs + Math.max(limitMs, (workMs * 1_000) / engine.share));
        nextAtMs = fromMs + (bytes * order.restNsPerKib) / 1024e6;
        underWay++;
        this.#at(sentAtMs, () => {
          this.#send(engine.isPaused ? 0 : bytes, () => {
            underWay--;
            latest.push({ bytes, tookMs: this.nowMs - sentAtMs });
            step();
          });
          step();
        });
      };
      step();
    });
    return 1;
  }

  #send(length: number, onAnswer: (value: Buffer) => void): void {
    const { receiver = 0, roundTripMs = 0.1, isReleased = false, queueMs = 0, preemptedMs = 0 } = this.setting;
    this.#receivedBytes += length;
    this.#receiverFreeAtMs = Math.max(this.#receiverFreeAtMs, this.nowMs + roundTripMs / 2) + length / BYTES_PER_MS;
    const load = Buffer.alloc(16);
    load.writeBigUInt64LE(BigInt(Math.round((this.nowMs * receiver + this.#receivedBytes / BYTES_PER_MS) * 1e6)), 0);
    load.writeBigUInt64LE(BigInt(receiver > 0 ? Math.round(this.nowMs * 5) : 0), 8);
    const answer = length === 0 && !isReleased ? load : NOTHING;
    const lateMs = length === 0 ? 0 : queueMs + (this.#batches++ % 3 === 0 ? 0 : preemptedMs);
    this.#at(this.#receiverFreeAtMs + roundTripMs / 2 + lateMs, () => onAnswer(answer));
  }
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

test('batches of a move may be long, but neither under a limit nor for a node without features', () => {
  const env = {
    rebalanceBytesPerSecond: 0,
    arena: { requests: () => 0 },
    native: { busyMs: () => 0, paceStreams() {} },
  };
  const stepsOf = (hasFeatures: boolean, bytesPerSecond: number) => {
    const pace = new Pace({ ...env, rebalanceBytesPerSecond: bytesPerSecond });
    const speed = pace.laneOf({ has: () => hasFeatures } as unknown as PeerLink).speed(0);
    return speed && speed.batchBytes / speed.stepBytes;
  };
  expect([stepsOf(true, 0), stepsOf(true, 1e6), stepsOf(false, 0)]).toEqual([3, 1, 1]);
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
