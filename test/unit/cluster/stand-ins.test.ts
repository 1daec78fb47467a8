/** Stand-ins acknowledge writes in the place of a missing member, and drop their items after its return. */
import { afterEach, describe, expect, it } from 'vitest';
import { DROP_DELAY_MS } from '../../../src/cluster/index.js';
import { Opcode, requestFrame, Status } from '../../../src/protocol/index.js';
import { Copies } from '../../support/copies.js';

const QUORUM = 1;
const [A, B, C, D] = [1, 2, 3, 4];
const KEYS = Array.from({ length: 200 }, (_, at) => `key:${at}`);

let copies: Copies;
afterEach(() => copies.close());

/** D joins and has its slots. Returns the writes that wait there for B, which has died before its response. */
function writesWaitingAtJoiner() {
  copies = new Copies([...'abc'], 2, { workers: 1 });
  copies.changeTo(...'abcd');
  copies.advance(3_000);
  copies.node(B).spoil = () => Buffer.alloc(0);
  const replies = KEYS.map((key) => {
    const parts = { extras: Buffer.alloc(8), key: Buffer.from(key), value: Buffer.from('v') };
    return copies.ask(D, requestFrame({ opcode: Opcode.SET, id: 2, flags: QUORUM, deadlineMs: 60_000, ...parts }));
  });
  copies.kill(B);
  return replies.filter((reply) => reply() === undefined);
}

function suspendJoin(): void {
  copies.view = { ...copies.view, isCancelled: true, isSuspended: true };
  copies.change({ [B]: 'away' });
  copies.advance(2_000);
}

describe('a quorum write that waits at a joining node when its replica dies', () => {
  it('is acknowledged when its slot has gone back to a member and a stand-in', () => {
    const replies = writesWaitingAtJoiner();
    suspendJoin();
    expect(new Set(replies.map((reply) => reply()?.status))).toEqual(new Set([Status.OK]));
  });

  it('fails before its deadline if the stand-in is out of reach', () => {
    const replies = writesWaitingAtJoiner();
    copies.cut(D, C);
    suspendJoin();
    const statuses = replies.map((reply) => reply()?.status);
    expect(statuses).toContain(Status.NOT_ENOUGH_REPLICAS);
    expect(statuses).not.toContain(Status.OK);
  });
});

describe('a stand-in', () => {
  it('drops its items half a minute after the member is back', () => {
    copies = new Copies([...'abc'], 2, { workers: 1 });
    const items = (): number => [A, B, C].reduce((sum, number) => sum + copies.node(number).arena.stats().items, 0);
    copies.kill(B);
    copies.change({ [B]: 'away' });
    copies.advance(2_000);
    for (const key of KEYS) copies.set(key, 'v');
    copies.start(B);
    for (const state of ['returning', 'in'] as const) {
      copies.change({ [B]: state });
      copies.advance(2_000);
    }
    expect(items()).toBeGreaterThan(2 * KEYS.length);
    copies.advance(DROP_DELAY_MS);
    expect(items()).toBe(2 * KEYS.length);
  });
});
