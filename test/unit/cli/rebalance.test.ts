/** How people are shown the progress of a change. */
import { describe, expect, it } from 'vitest';
import { progressLine, progressLines } from '../../../src/cli/progress.js';
import type { RebalanceStatus } from '../../../src/cluster/index.js';
import { fractionDone, whatChanges } from '../../../src/formats/wording.js';

const MIB = 1024 ** 2;

const IDLE: RebalanceStatus = {
  state: 'idle',
  epoch: 5,
  next: null,
  slotsTotal: 0,
  slotsDone: 0,
  bytesTotal: 0,
  bytesDone: 0,
  droppedItems: 0,
  etaMs: null,
  isPaused: false,
  isCancelled: false,
  isSuspended: false,
  isSwap: false,
  isDemotion: false,
  rf: 2,
  rfWanted: 2,
  nextRf: null,
  rfWaitsFor: null,
  blocker: null,
  queued: [],
  waiting: [],
  isAuto: false,
  bytesPerSecond: null,
  joining: [],
  leaving: [],
  changing: [],
  nodes: [],
};
const MOVING: RebalanceStatus = {
  ...IDLE,
  state: 'moving',
  next: 6,
  slotsTotal: 8_000,
  slotsDone: 2_000,
  bytesTotal: 40 * MIB,
  bytesDone: 30 * MIB,
  etaMs: 8_000,
  joining: ['c', 'd'],
  leaving: ['a'],
};

describe('a change', () => {
  it('has the progress of its bytes, or of its slots if no bytes move', () => {
    expect(fractionDone(MOVING)).toBeCloseTo(0.74);
    expect(fractionDone({ ...MOVING, bytesTotal: 0, bytesDone: 0 })).toBe(0.25);
    expect(fractionDone({ ...MOVING, slotsDone: 7_999, bytesDone: 4 * MIB })).toBeCloseTo(0.12);
    expect(fractionDone({ ...MOVING, slotsTotal: 0, slotsDone: 0, bytesDone: 0 })).toBe(0.02);
    expect(fractionDone({ ...MOVING, bytesDone: MOVING.bytesTotal })).toBeLessThan(1);
  });

  it('is one line for a log', () => {
    expect(progressLine(MOVING)).toBe(
      'c joins, d joins, a leaves: 74.0 %, 2,000 of 8,000 slots, 30.0 MiB of 40.0 MiB, about 8.0 s left',
    );
    expect(progressLine(IDLE)).toBe('nothing moves');
    expect(progressLine({ ...IDLE, isPaused: true })).toContain('paused');
  });

  it('has a progress bar, and names what delays it', () => {
    const lines = progressLines({ ...MOVING, state: 'paused', etaMs: null, bytesPerSecond: 16 * MIB });
    expect(lines).toEqual([
      'c joins, d joins, a leaves',
      `${'█'.repeat(29)}▋${' '.repeat(10)} 74.0 %, 2,000 of 8,000 slots, 30.0 MiB of 40.0 MiB, paused`,
      'each node sends at most 16.0 MiB a second',
    ]);
  });

  it('says if it is cancelled, and who gets another weight', () => {
    const words = whatChanges({ ...MOVING, joining: [], leaving: [], changing: ['b'], isCancelled: true });
    expect(words).toBe('called off, and moved slots go back: b gets another weight or zone');
  });
});

it('names the nodes that dropped items, during a change and after it', () => {
  const node = { epoch: 5, handOvers: 0, movedBytes: 0, toMoveBytes: 0 };
  const nodes = [
    { ...node, name: 'a', droppedItems: 0 },
    { ...node, name: 'b', droppedItems: 120 },
  ];
  expect(progressLine({ ...MOVING, nodes })).toContain('; items dropped during this change: b 120');
  expect(progressLines({ ...IDLE, nodes }).join()).toContain('items dropped during the last change: b 120');
});
