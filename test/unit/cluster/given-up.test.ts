/** A node that is no member drops its items at once, and is not admitted before. */
import { afterEach, expect, test } from 'vitest';
import { Outsiders } from '../../../src/cluster/control/outsiders.js';
import { EpochRecord } from '../../../src/cluster/index.js';
import { Opcode, readResponse } from '../../../src/protocol/index.js';
import type { ControlFrame } from '../../../src/store/index.js';
import { Copies } from '../../support/copies.js';

const ITEMS = 50;
const opened: Copies[] = [];

afterEach(() => {
  for (const copies of opened.splice(0)) copies.close();
});

function filled(names: string): Copies {
  const copies = new Copies([...names], 2, { workers: 1 });
  opened.push(copies);
  for (let index = 0; index < ITEMS; index++) copies.set(`key:${index}`, 'old');
  return copies;
}

function probe(copies: Copies, number: number): unknown {
  const frame = { opcode: Opcode.PROBE, requestId: 1, nodeNumber: 2 } as ControlFrame;
  const response = copies.node(number).workers[0]?.core.onControl(frame) as Buffer;
  return JSON.parse(readResponse(response, 0).value.toString());
}

test('a node that was given up fails probes until it is empty, and says how many items it dropped', () => {
  const copies = filled('ab');
  expect(probe(copies, 1)).toMatchObject({ isFenced: false });
  copies.giveUp(1);
  expect(probe(copies, 1)).toMatchObject({ isFenced: true, isEmptying: true });
  copies.advance(500);
  const node = copies.node(1);
  expect(probe(copies, 1)).toMatchObject({ isFenced: false });
  expect([node.arena.stats().items, node.report?.isEmptying]).toEqual([0, false]);
  expect([node.count('given-up'), node.sum('given-up', 'items')]).toEqual([1, ITEMS]);
});

test('a node that was given up does not keep its items for a member that is away', () => {
  const copies = filled('abc');
  copies.change({ 3: 'away' });
  expect(copies.node(1).arena.stats().items).toBeGreaterThan(0);
  copies.giveUp(1);
  copies.advance(500);
  expect(copies.node(1).arena.stats().items).toBe(0);
});

test('a node that was drained drops its items without a warning', () => {
  const copies = filled('abc');
  copies.changeTo('b', 'c');
  copies.advance(3_000);
  expect(copies.node(1).report).toMatchObject({ ledSlots: 0 });
  copies.giveUp(1);
  copies.advance(500);
  const node = copies.node(1);
  expect(node.arena.stats()).toMatchObject({ items: 0, staleItemsDropped: 0 });
  expect(node.count('given-up')).toBe(0);
});

test('a joiner that slept through its removal must show a later epoch, and a new node need not', () => {
  const outsiders = new Outsiders();
  const note = (epoch: number, ...names: readonly string[]): void => {
    const base = names.map((name, index) => ({ name, number: index + 1, zone: '', weight: 1 }));
    outsiders.note(EpochRecord.parse({ epoch, base }));
  };
  note(3, 'a', 'b');
  note(4, 'a');
  note(5, 'a');
  expect([outsiders.sinceEpoch('b'), outsiders.sinceEpoch('new')]).toEqual([4, 3]);
  // Epoch 6 may have listed anybody.
  note(7, 'a');
  expect([outsiders.sinceEpoch('b'), outsiders.sinceEpoch('new')]).toEqual([7, 7]);
});
