import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { type Master, ReplicaWait } from '../../../bench/compare/contenders/replica-wait.js';
import { SLOTS } from '../../../src/ring/index.js';

const ALONE = [{ address: 'a', first: 0, last: SLOTS - 1 }];
/** The key `b` has the slot 3,300, and `a` has 15,495. */
const HALVES = [
  { address: 'low', first: 0, last: SLOTS / 2 - 1 },
  { address: 'high', first: SLOTS / 2, last: SLOTS - 1 },
];

/** Each connection is named after its master, with a number. */
async function open(masters: readonly Master[], writesMax?: number) {
  const [sent, confirms, opened]: [string[], ((replicas: number) => void)[], string[]] = [[], [], []];
  const connect = async (address: string) => {
    opened.push(address);
    const name = address + opened.filter((one) => one === address).length;
    return {
      set: async (key: string) => sent.push(`${name} SET ${key}`),
      wait(replicas: number): Promise<number> {
        sent.push(`${name} WAIT ${replicas}`);
        return new Promise((resolve) => confirms.push(resolve));
      },
    };
  };
  const writes = await ReplicaWait.open(masters, connect, writesMax);
  return { sent, confirms, set: (key: string) => writes.run(key, (one) => one.set(key)) };
}

test('the writes of an event-loop iteration share one WAIT, and later ones avoid its connection', async () => {
  const { sent, confirms, set } = await open(ALONE);
  const done: string[] = [];
  for (const keys of [['x', 'y'], ['z']]) {
    for (const key of keys) void set(key).then(() => done.push(key));
    await nextIteration();
  }
  confirms[0]?.(1);
  await nextIteration();
  expect(sent).toEqual(['a1 SET x', 'a1 SET y', 'a1 WAIT 1', 'a2 SET z', 'a2 WAIT 1']);
  expect(done).toEqual(['x', 'y']);
});

test('in a cluster, each master gets its own keys and one WAIT', async () => {
  const { sent, set } = await open(HALVES);
  for (const key of ['a', 'b', '{a}2']) void set(key);
  await nextIteration();
  expect(sent).toEqual(['high1 SET a', 'low1 SET b', 'high1 SET {a}2', 'high1 WAIT 1', 'low1 WAIT 1']);
});

test('a write beyond the limit of its master fails unsent, until an earlier one has ended', async () => {
  const { sent, confirms, set } = await open(HALVES, 1);
  const first = set('a');
  void set('b');
  await expect(set('{a}2')).rejects.toThrow('1 writes are open at high');
  await nextIteration();
  confirms[0]?.(1);
  await first;
  void set('{a}3');
  expect(sent.filter((line) => line.includes('SET'))).toEqual(['high1 SET a', 'low1 SET b', 'high1 SET {a}3']);
});

test('a write that no replica confirms fails', async () => {
  const { confirms, set } = await open(ALONE);
  const write = set('x');
  await nextIteration();
  confirms[0]?.(0);
  await expect(write).rejects.toThrow('no replica');
});
