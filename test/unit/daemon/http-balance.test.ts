/** How the servers of an HTTP port share calls, connections and budgets. */
import { expect, test } from 'vitest';
import { Budget } from '../../../src/daemon/http/budget.js';
import { Calls } from '../../../src/daemon/http/cache/calls.js';
import { callsMaxOf, isSaturated, serversMaxOf, surplusOf } from '../../../src/daemon/http/processes/balance.js';
import { BorrowedBudget } from '../../../src/daemon/http/processes/borrowed-budget.js';

const [MIB, GIB] = [2 ** 20, 2 ** 30];

test('the calls of all servers together bring at most 256 MiB, and each server has at least 8', () => {
  for (const maxValue of [1, 65_536, MIB, 3 * MIB, 16 * MIB]) {
    for (let servers = serversMaxOf({ workers: 64, memory: GIB, maxValue }, 256 * GIB); servers > 0; servers--) {
      expect(servers * callsMaxOf(maxValue, servers) * maxValue).toBeLessThanOrEqual(256 * MIB);
      expect(callsMaxOf(maxValue, servers)).toBeGreaterThanOrEqual(8);
    }
  }
});

test('a node has as many servers as workers, unless its memory is tight', () => {
  const config = { workers: 4, memory: GIB, maxValue: MIB };
  expect([8 * GIB, 2 * GIB, GIB].map((limit) => serversMaxOf(config, limit))).toEqual([4, 3, 1]);
});

test('another server is needed only if all are busy, and it would get a connection', () => {
  const busy = { busy: 1, active: 10 };
  expect(isSaturated([busy, busy])).toBe(true);
  expect(isSaturated([busy, { busy: 0.1, active: 10 }])).toBe(false);
  expect(isSaturated([{ busy: 1, active: 1 }])).toBe(false);
});

test('a busy server gives away what it has beyond its share, unless that is little', () => {
  const surplus = (busy: number, own: number, other: number): number =>
    surplusOf({ busy, active: own }, [
      { busy, active: own },
      { busy, active: other },
    ]);
  expect([surplus(1, 20, 0), surplus(1, 11, 9), surplus(1, 1, 0), surplus(0.1, 20, 0)]).toEqual([10, 0, 0, 0]);
});

test('calls from different ticks of one event-loop iteration start in the same tick', async () => {
  const calls = new Calls(new Budget(64));
  let started = 0;
  const call = (): Promise<number> => {
    started++;
    return new Promise((resolve) => process.nextTick(() => resolve(started)));
  };
  const later = () => new Promise((resolve) => setImmediate(() => resolve(calls.run(call))));
  expect(await Promise.all([later(), later(), later()])).toEqual([3, 3, 3]);
});

test('a borrowed budget has only what it took from the node, and gives it back', async () => {
  const node = new Budget(10);
  const borrowed = new BorrowedBudget({
    take: (units, signal) => node.take(units, signal),
    tryTake: (units) => node.takeIfFree(units),
    release: (units) => node.release(units),
  });
  expect(borrowed.tryTake(1)).toBe(false);
  await borrowed.take(6);
  expect([node.tryTake(5), await borrowed.takeIfFree(5)]).toEqual([false, false]);
  borrowed.release(6);
  expect(borrowed.tryTake(6)).toBe(true);
  borrowed.release(6);
  await node.take(10);
  expect(borrowed.tryTake(1)).toBe(false);
});
