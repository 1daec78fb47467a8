/** Heartbeats are the engine's work, and still show whether a worker's JavaScript runs. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { helloExtras, Opcode, Role, readResponse, requestFrame, Status } from '../../../src/protocol/index.js';
import { Copies } from '../../support/copies.js';
import type { CopyWorker, Stream } from '../../support/copy-node.js';

let copies: Copies;
beforeEach(() => {
  copies = new Copies(['a', 'b', 'c'], 3, { workers: 2 });
});
afterEach(() => copies.close());

const workerOf = (number: number, index: number): CopyWorker => copies.node(number).workers[index] as CopyWorker;

test('routine heartbeats do not wake JavaScript', () => {
  // Not the maintenance worker, which exchanges digests.
  const worker = workerOf(1, 1);
  const before = worker.wakeUps;
  copies.advance(10_000);
  expect(worker.wakeUps - before).toBe(0);
  expect(copies.nowMs - worker.native.peerNews(2).heardAtMs).toBeLessThanOrEqual(500);
  expect(copies.node(1).count('link-silent')).toBe(0);
});

test('a node whose JavaScript hangs is silent after a second and a half', () => {
  // Silence is looked at twice a second, and counts from the look that has last found a sign of life.
  copies.advance(200);
  for (const worker of copies.node(1).workers) worker.isHung = true;
  copies.advance(1_600);
  expect(copies.node(2).count('peer-silent')).toBe(1);
});

test('a replica serves nearest reads for two seconds after its watermark, also right after a pause', () => {
  const nearest = { at: copies.replicaSetOf('key')[1] as number, level: 2 };
  copies.set('key', 'value');
  copies.advance(1_000);
  const { arena } = copies.node(nearest.at);
  arena.setClock(copies.nowMs + 1_000, copies.nowMs + 1_000);
  expect(copies.get('key', nearest)).toBe('value');
  arena.setClock(copies.nowMs + 2_100, copies.nowMs + 2_100);
  expect(copies.get('key', nearest)).toBe(`status ${Status.NOT_IN_SYNC}`);
});

test('a worker whose JavaScript hangs loses the links to it after five seconds', () => {
  workerOf(1, 1).isHung = true;
  copies.advance(5_000);
  expect(copies.node(2).count('link-lost')).toBe(0);
  copies.advance(100);
  expect([2, 3].map((number) => copies.node(number).count('link-lost'))).toEqual([1, 1]);
});

test('a heartbeat gets a response, and a malformed one is refused', () => {
  const frames: Buffer[] = [];
  const end: Stream = { other: undefined, receive: (bytes) => frames.push(bytes), end: () => {} };
  const ask = (frame: Buffer): ReturnType<typeof readResponse> => {
    end.other?.receive(frame);
    copies.run();
    return readResponse(Buffer.concat(frames.splice(0)), 0);
  };
  workerOf(1, 0).accept(end);
  ask(requestFrame({ opcode: Opcode.HELLO, id: 1, extras: helloExtras(Role.PEER), key: Buffer.from('2') }));
  ask(requestFrame({ opcode: Opcode.AUTHENTICATE, id: 2 }));
  const beat = (extras: Buffer, key: string): ReturnType<typeof readResponse> =>
    ask(requestFrame({ opcode: Opcode.HEARTBEAT, id: 3, extras, key: Buffer.from(key) }));
  const { incarnation } = copies.node(2).arena;

  const response = beat(Buffer.alloc(32), incarnation);
  expect([response.status, response.value.toString()]).toEqual([Status.OK, copies.node(1).arena.incarnation]);
  expect([...response.extras.subarray(0, 8)]).toEqual([1, 0, 0, 0, 0, 0, 1, 0]);
  expect(response.extras.readBigUInt64LE(16)).toBe(BigInt(copies.nowMs));

  for (const key of ['', incarnation.slice(1), `${incarnation}0`, 'G'.repeat(16)]) {
    expect(beat(Buffer.alloc(32), key).status).toBe(Status.REFUSED);
  }
  for (const at of [8, 16, 24]) {
    expect(beat(Buffer.alloc(32).fill(0xff, at, at + 8), incarnation).status).toBe(Status.REFUSED);
  }
});
