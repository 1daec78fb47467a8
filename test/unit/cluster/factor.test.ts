/**
 * Which copies acknowledge writes while the replication factor changes (docs/internals/replication.md, rule 35).
 */
import { describe, expect, it } from 'vitest';
import { hasSlot, SlotSets } from '../../../src/cluster/index.js';
import { Opcode, requestFrame, Status } from '../../../src/protocol/index.js';
import { slotOf } from '../../../src/ring/index.js';
import { type NativeWorker, SlotFlag } from '../../../src/store/index.js';
import { Copies } from '../../support/copies.js';

const [QUORUM, ALL] = [1, 2];
const NAMES = ['a', 'b', 'c', 'd', 'e'];
const KEY = 'key';

function begin(copies: Copies, nextRf: number): void {
  copies.view = { ...copies.view, next: copies.view.members, nextRf };
  copies.change({});
}

function end(copies: Copies, told?: number[]): void {
  const { next, nextTable, nextRf, ...view } = copies.view;
  copies.view = { ...view, rf: nextRf as number };
  copies.change({}, told && { told });
}

/** Whether a quorum write succeeds while the leader reaches only the copies of these ranks. */
function succeedsWith(copies: Copies, ranks: readonly number[]): boolean {
  const [leader = 0, ...replicas] = copies.replicaSetOf(KEY);
  for (const [at, replica] of replicas.entries()) if (!ranks.includes(at + 1)) copies.cut(leader, replica);
  const status = copies.set(KEY, 'v', { level: QUORUM });
  copies.heal();
  copies.advance(3_000);
  return status === Status.OK;
}

describe('a settled slot', () => {
  it.each([
    { from: 1, to: 2, enough: [1], short: [] },
    { from: 2, to: 1, enough: [1], short: [] },
    { from: 2, to: 3, enough: [1], short: [2] },
    { from: 3, to: 2, enough: [1], short: [2] },
    { from: 3, to: 4, enough: [2, 3], short: [1] },
    { from: 4, to: 3, enough: [2, 3], short: [1] },
    { from: 4, to: 5, enough: [2, 3], short: [1, 4] },
    { from: 5, to: 4, enough: [2, 3], short: [1, 4] },
  ])('counts by the even factor, from $from to $to', ({ from, to, enough, short }) => {
    const copies = new Copies(NAMES, from, { workers: 1 });
    begin(copies, to);
    copies.advance(3_000);
    expect([succeedsWith(copies, enough), succeedsWith(copies, short)]).toEqual([true, false]);
    copies.close();
  });
});

it.each([
  { from: 2, level: QUORUM },
  { from: 2, level: ALL },
  { from: 4, level: ALL },
])('a write at level $level does not wait for a copy that has left one of $from', ({ from, level }) => {
  const copies = new Copies(NAMES, from, { workers: 1 });
  begin(copies, from - 1);
  copies.advance(1_000);
  const replicaSet = copies.replicaSetOf(KEY);
  end(copies, replicaSet.slice(-1));
  const parts = { extras: Buffer.alloc(8), key: Buffer.from(KEY), value: Buffer.from('v') };
  const response = copies.ask(
    replicaSet[0] as number,
    requestFrame({ opcode: Opcode.SET, id: 2, flags: level, ...parts }),
  );
  for (const number of copies.nodes.keys()) copies.tell(number);
  copies.advance(100);
  expect(response()?.status).toBe(Status.OK);
  copies.close();
});

it('a copy that was given up brings no old value back when its node stands in', () => {
  const copies = new Copies(['a', 'b'], 2, { workers: 1 });
  copies.set(KEY, 'old');
  begin(copies, 1);
  copies.advance(1_000);
  end(copies);
  copies.advance(500);
  const leader = copies.leaderOf(KEY);
  copies.set(KEY, 'new');
  copies.kill(leader);
  copies.change({ [leader]: 'away' });
  copies.advance(2_000);
  expect(copies.get(KEY)).toBe('');
  copies.close();
});

it("a failover does not count a receiver's response for the old replica set", () => {
  const copies = new Copies(NAMES, 3, { workers: 1 });
  begin(copies, 4);
  copies.advance(3_000);
  const [leader = 0, heir = 0, third = 0] = copies.replicaSetOf(KEY);
  copies.cut(heir, third);
  copies.kill(leader);
  copies.change({ [leader]: 'away' });
  // A present member is awaited for a lease.
  copies.advance(4_000);
  expect(copies.set(KEY, 'v', { at: heir })).toBe(Status.OK);
  const doubtful = SlotSets.read(copies.node(heir).workers[0]?.native as NativeWorker).flagged(SlotFlag.POSSIBLE_LOSS);
  expect(hasSlot(doubtful, slotOf(KEY) % copies.node(heir).arena.slots)).toBe(true);
  copies.close();
});
