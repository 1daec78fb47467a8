import { expect, test } from 'vitest';
import type { WorkerEnv } from '../../../src/cluster/worker/env.js';
import { ItemStream, type StreamEnd } from '../../../src/cluster/worker/item-stream.js';
import type { Lane } from '../../../src/cluster/worker/pace.js';
import type { Answer } from '../../../src/cluster/worker/peer-frames.js';
import type { PeerLink } from '../../../src/cluster/worker/peers.js';
import { readRequest, Status } from '../../../src/protocol/index.js';
import type { NativeWorker } from '../../../src/store/index.js';

const NOTHING = Buffer.alloc(0);

/** Streams numbered batches to a receiver that answers BUSY where `isBusy` says so. Returns those that it applied. */
function stream(batches: number, isBusy: (batch: number, attempt: number) => boolean) {
  const [applied, attempts, due] = [[] as number[], new Map<number, number>(), [] as (() => void)[]];
  let nowMs = 0;
  let end: StreamEnd | undefined;
  const collect = (_segment: number, _mask: number, cursor: number, _sinceMs: number, room: number) => ({
    bytes: Buffer.alloc(room, cursor),
    items: 1,
    next: (cursor + 1) % batches,
  });
  const later = (ms: number, run: () => void) =>
    due.push(() => {
      nowMs += ms;
      run();
    });
  const send = (frame: Buffer, onAnswer: (answer: Answer) => void): void => {
    const batch = readRequest(frame, 0).value[0] as number;
    const attempt = attempts.get(batch) ?? 0;
    attempts.set(batch, attempt + 1);
    const status = isBusy(batch, attempt) ? Status.BUSY : Status.OK;
    if (status === Status.OK) applied.push(batch);
    later(0, () => onAnswer({ status, extras: NOTHING, value: NOTHING }));
  };
  const env = { arena: { slots: 16, slotsPerSegment: 16 }, native: { collect }, monoMs: () => nowMs, later };
  const portions = [{ slots: Buffer.alloc(2, 0xff), sinceMs: 0 }];
  const onEnd = (how: StreamEnd): void => {
    end = how;
  };
  new ItemStream(env as unknown as WorkerEnv, {
    link: { send } as unknown as PeerLink,
    epoch: 1,
    portions,
    onEnd,
  }).pump();
  for (const run of due) run();
  return { applied, end };
}

test('after BUSY the later batches come again too, since a floor in the repeated one drops their items', () => {
  const { applied, end } = stream(5, (batch, attempt) => batch === 1 && attempt === 0);
  expect(applied).toEqual([0, 2, 3, 4, 1, 2, 3, 4]);
  expect(end).toBe('done');
});

test('a long stream survives any number of BUSY answers as long as it gets on', () => {
  const refused = new Set<number>();
  const { applied, end } = stream(250, (batch, attempt) => attempt < 4 && refused.add(batch).size > 0);
  expect([new Set(applied).size, refused.size, end]).toEqual([250, 250, 'done']);
});

test('a stream ends if one batch is refused again and again, even though others are applied', () => {
  expect(stream(5, (batch) => batch === 1).end).toBe('refused');
});

/** Moves items of these sizes, each filled with its number. Returns the records of each frame. */
function framesOf(sizes: readonly number[], { hasFeatures = true, isLimited = false } = {}): Buffer[] {
  const [frames, due] = [[] as Buffer[], [] as (() => void)[]];
  const collect: NativeWorker['collect'] = (_segment, _mask, cursor, _sinceMs, room, _isHotOnly, into = NOTHING) => {
    let [next, length] = [cursor + 1, sizes[cursor] as number];
    while (length + (sizes[next] ?? room) <= room) length += sizes[next++] as number;
    const made = Buffer.concat(sizes.slice(cursor, next).map((size, i) => Buffer.alloc(size, cursor + i)));
    const bytes = length <= into.length ? into.subarray(0, made.copy(into)) : made;
    return { bytes, items: next - cursor, records: next - cursor, next: next % sizes.length };
  };
  const send = (frame: Buffer, onAnswer: (answer: Answer) => void): void => {
    frames.push(Buffer.from(readRequest(frame, 0).value));
    due.push(() => onAnswer({ status: Status.OK, extras: NOTHING, value: NOTHING }));
  };
  const later = (_ms: number, run: () => void) => due.push(run);
  const env = { arena: { slots: 16, slotsPerSegment: 16 }, native: { collect }, monoMs: () => 0, later };
  const ignore = () => {};
  const walk = (step: () => void) => step();
  const lane = { isLimited, window: 8, waitMs: () => 0, walk, sent: ignore, answered: ignore };
  new ItemStream(env as unknown as WorkerEnv, {
    link: { send, has: () => hasFeatures } as unknown as PeerLink,
    epoch: 1,
    portions: [{ slots: Buffer.alloc(2, 0xff), sinceMs: 0 }],
    lane: lane as unknown as Lane,
    onEnd: ignore,
  }).pump();
  for (const run of due) run();
  return frames;
}

test('batches that share their memory carry every byte of items of any size', () => {
  const kinds = [60, 5_000, 100, 40_000, 300_000, 900, 70_000];
  const sizes = Array.from({ length: 300 }, (_, i) => kinds[(i * i + (i >> 3)) % kinds.length] as number);
  const expected = Buffer.concat(sizes.map((size, i) => Buffer.alloc(size, i)));
  expect(Buffer.concat(framesOf(sizes)).equals(expected)).toBe(true);
});

test('only large items make long batches, and neither under a limit nor for a node without features', () => {
  const longestKiB = (size: number, options = {}) =>
    Math.ceil(Math.max(...framesOf(Array(2_000).fill(size), options).map(({ length }) => length)) / 1024);
  expect(longestKiB(4_096)).toBe(192);
  expect(longestKiB(128)).toBe(64);
  expect([longestKiB(4_096, { isLimited: true }), longestKiB(4_096, { hasFeatures: false })]).toEqual([64, 64]);
});
