/** Stand-ins acknowledge writes in the place of a missing member, and drop their items after its return. */
import { afterEach, describe, expect, it } from 'vitest';
import { DROP_DELAY_MS } from '../../../src/cluster/index.js';
import { Opcode, requestFrame, Status } from '../../../src/protocol/index.js';
import { Copies } from '../../support/copies.js';
import type { CopyWorker } from '../../support/copy-node.js';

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

/** The links between living nodes on which one end is owed old writes, or refuses `nearest` reads. */
function laggingLinks(): string[] {
  return [...copies.nodes].flatMap(([from, { workers }]) =>
    [...copies.nodes.keys()].flatMap((to) => {
      if (to === from) return [];
      const { isAhead, owedMs } = (workers[0] as CopyWorker).native.readLink(to);
      return isAhead || owedMs > 0 ? [`${from} to ${to}`] : [];
    }),
  );
}

describe('a stand-in that may believe it is in sync does not hold the watermark back', () => {
  it('after a suspended join has handed its slots back', () => {
    writesWaitingAtJoiner();
    suspendJoin();
    copies.advance(5_000);
    expect(laggingLinks()).toEqual([]);
  });

  it('after its leader has missed an epoch', () => {
    copies = new Copies([...'abc'], 2, { workers: 1 });
    copies.lose(B);
    copies.change({ [B]: 'away' }, { told: [C] });
    copies.change({});
    copies.advance(5_000);
    expect(laggingLinks()).toEqual([]);
  });

  it('after it was filled, and has missed writes in an epoch that fills no stand-ins', () => {
    copies = new Copies([...'abc'], 2, { workers: 1 });
    copies.lose(B);
    for (const isFilling of [true, false]) {
      copies.change({ [B]: 'away' }, { isFilling });
      copies.advance(2_000);
    }
    copies.cutUnder(A, C, () => {
      for (const key of KEYS) copies.set(key, 'v');
    });
    copies.heal();
    copies.advance(5_000);
    expect(laggingLinks()).toEqual([]);
  });
});

describe('a member that is away', () => {
  it('is owed nothing by a leader that has missed an epoch', () => {
    copies = new Copies([...'abc'], 2, { workers: 1 });
    copies.lose(B);
    copies.change({ [B]: 'away' }, { told: [C] });
    copies.change({});
    copies.advance(2_000);
    expect(copies.node(A).workers[0]?.native.readLink(B).owedMs).toBe(0);
  });

  it('is owed nothing by the target of a hand-over', () => {
    writesWaitingAtJoiner();
    suspendJoin();
    expect([A, C].map((number) => copies.node(number).workers[0]?.native.readLink(B).owedMs)).toEqual([0, 0]);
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
