/** Comparisons, moves and drops of slots that are large, or have forgotten more than their version ghosts can hold. */
import { afterEach, describe, expect, it } from 'vitest';
import { Opcode, requestFrame, Status } from '../../../src/protocol/index.js';
import { slotOf } from '../../../src/ring/index.js';
import type { NativeWorker } from '../../../src/store/index.js';
import { Copies } from '../../support/copies.js';
import { SLOTS } from '../../support/copy-node.js';

const DEGRADED = 3;
/** Every segment has its turn more than twice. */
const COMPARED_MS = 60_000;
/** Twenty times what one step of a digest or a drop takes in these small arenas. */
const LARGE = 2_000;

const opened: Copies[] = [];

afterEach(() => {
  for (const copies of opened.splice(0)) copies.close();
});

function cluster(names: string, rf: number): Copies {
  const copies = new Copies([...names], rf, { workers: 1 });
  opened.push(copies);
  return copies;
}

const keys = (count: number, prefix: string): string[] => Array.from({ length: count }, (_, at) => `${prefix}:${at}`);
const nativeOf = (copies: Copies, number: number) => copies.node(number).workers[0]?.native as NativeWorker;
const repairs = (copies: Copies): number =>
  [...copies.nodes.values()].reduce((sum, node) => sum + node.count('copies-differ'), 0);

/** Writes items that expire, and lets them expire. The leader finds that out by reads, the replica later. */
function expire(copies: Copies, names: readonly string[]): void {
  const extras = Buffer.alloc(8);
  extras.writeUInt32LE(500);
  for (const key of names) {
    const frame = requestFrame({ opcode: Opcode.SET, id: 2, extras, key: Buffer.from(key), value: Buffer.from('v') });
    expect(copies.ask(copies.leaderOf(key), frame)()?.status).toBe(Status.OK);
  }
  copies.advance(600);
  for (const key of names) expect(copies.get(key)).toBe('');
}

/** Makes the replica miss a write without anybody's knowledge: the write arrives under another key of the slot. */
function setAstray(copies: Copies, key: string): void {
  const leader = copies.node(copies.leaderOf(key));
  leader.spoil = (bytes) => Buffer.from(bytes.toString('latin1').replace(key, `${key.slice(0, -1)}~`), 'latin1');
  copies.set(key, 'new');
  leader.spoil = (bytes) => bytes;
  expect(replicaValue(copies, key)).not.toBe('new');
}

const replicaValue = (copies: Copies, key: string) =>
  copies.get(key, { at: copies.replicaSetOf(key)[1] as number, level: DEGRADED });

describe('the comparison of copies', () => {
  it('repairs nothing after a restart, when items have expired before and since', () => {
    const copies = cluster('abc', 2);
    expire(copies, keys(1_000, 'before'));
    copies.kill(2);
    copies.change({ 2: 'away' });
    copies.advance(2_000);
    copies.start(2);
    for (const state of ['returning', 'in'] as const) {
      copies.change({ 2: state });
      copies.advance(2_000);
    }
    expire(copies, keys(1_000, 'since'));
    copies.advance(COMPARED_MS);
    expect(repairs(copies)).toBe(0);
  });

  it.each([
    ['in a small slot', 1, 0],
    ['in a large slot', LARGE, 0],
    ['that is older than what its slot has forgotten', 1, 200],
    ['in a large slot whose repair begins with a floor', LARGE, 200],
  ])('finds a missed write %s, and repairs it once', (_, items, expired) => {
    const copies = cluster('ab', 2);
    for (const key of keys(items, '{tag}')) copies.set(key, 'old');
    setAstray(copies, '{tag}:0');
    copies.advance(100);
    expire(copies, keys(expired, '{tag}brief'));
    copies.advance(COMPARED_MS);
    expect(replicaValue(copies, '{tag}:0')).toBe('new');
    expect(keys(items, '{tag}').filter((key) => replicaValue(copies, key) === '')).toEqual([]);
    expect(repairs(copies)).toBe(1);
  });

  it('sums a large slot in many steps, which meet each item once', () => {
    const copies = cluster('a', 1);
    for (const key of keys(LARGE, '{tag}')) copies.set(key, 'v');
    const [native, slot] = [nativeOf(copies, 1), slotOf('{tag}') % SLOTS];
    const steps = [native.digestStep(slot, 0, 0, 0)];
    for (let step = steps[0]; step?.next; step = steps.at(-1)) steps.push(native.digestStep(slot, step.next, 0, 0));
    expect(Math.max(...steps.map(({ items }) => items))).toBeLessThan(LARGE / 5);
    expect(steps.reduce((total, { items }) => total + items, 0)).toBe(LARGE);
  });
});

describe('the bytes that a rebalance has left', () => {
  it.each([
    ['moves', 2],
    ['stays', 1],
  ])('are those that it then sends, if a large slot %s', (_, setSize) => {
    const probe = cluster('a', 1);
    probe.changeTo('a', 'b');
    const tag = keys(100, 'tag').find((key) => probe.replicaSetOf(key).length === setSize);
    const copies = cluster('a', 1);
    for (const key of [...keys(LARGE, `{${tag}}`), ...keys(500, 'plain')]) copies.set(key, 'v');
    copies.view = { ...copies.view, rebalance: { isPaused: true, counter: 1 } };
    copies.changeTo('a', 'b');
    copies.advance(2_000);
    const estimate = copies.node(1).report?.toMoveBytes ?? 0;
    copies.view = { ...copies.view, rebalance: { isPaused: false, counter: 2 } };
    copies.tell(1);
    copies.advance(3_000);
    const { movedBytes = 0, toMoveBytes } = copies.node(1).report ?? {};
    expect(toMoveBytes).toBe(0);
    expect(Math.abs(estimate / movedBytes - 1)).toBeLessThan(0.15);
  });
});

describe('a node with a large slot that was given up', () => {
  it('drops all its items at once, in many steps', () => {
    const copies = cluster('ab', 2);
    for (const key of keys(LARGE, '{tag}')) copies.set(key, 'v');
    const native = nativeOf(copies, 1);
    const { arena } = copies.node(1);
    const drop = native.drop.bind(native);
    let droppedMax = 0;
    native.drop = (slots, cursor) => {
      const before = arena.stats().items;
      const next = drop(slots, cursor);
      droppedMax = Math.max(droppedMax, before - arena.stats().items);
      return next;
    };
    copies.giveUp(1);
    copies.advance(1_000);
    expect(arena.stats().items).toBe(0);
    expect(droppedMax).toBeGreaterThan(0);
    expect(droppedMax).toBeLessThan(LARGE / 5);
  });
});
