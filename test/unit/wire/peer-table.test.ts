/** The table of peers in a node's arena, which has room for one node more than the largest cluster has peers. */
import { expect, it, onTestFinished } from 'vitest';
import { countSlots } from '../../../src/cluster/index.js';
import { SLOTS } from '../../../src/protocol/index.js';
import { REPLICAS_MAX } from '../../../src/ring/index.js';
import { loadAddon } from '../../../src/store/index.js';

const SELF = 1;
const numbers = (first: number, count: number): number[] => Array.from({ length: count }, (_, at) => first + at);

it('gives the entries of nodes that have left to nodes that join', () => {
  const arena = loadAddon().create({ bytes: 16 * 2 ** 20, valueBytesMax: 1_024, nodeName: 'a', nodeNumber: SELF });
  const worker = arena.worker();
  onTestFinished(() => {
    worker.close();
    arena.close(false);
  });
  /** This node leads all slots, and each has one of the replicas. */
  const install = (epoch: number, replicas: readonly number[]): void => {
    const replicaSets = new Uint16Array(replicas.length * REPLICAS_MAX);
    for (const [setIndex, number] of replicas.entries()) replicaSets.set([SELF, number], setIndex * REPLICAS_MAX);
    const replicaSetOf = Uint16Array.from({ length: SLOTS }, (_, slot) => slot % replicas.length);
    worker.install({
      epoch,
      rf: 2,
      replicaSetOf,
      replicaSets,
      roles: new Uint8Array(replicaSets.length),
      isFounding: epoch === 1,
    });
  };
  const [staying, leaving, joining] = [numbers(2, 97), numbers(200, 30), numbers(300, 30)];
  install(1, [...staying, ...leaving]);
  install(2, staying);
  // Their last heartbeats arrive after the epoch without them.
  for (const number of leaving) worker.heard(number, 1n, 0);

  install(3, [...staying, ...joining]);

  expect(joining.filter((number) => countSlots(worker.peerBits(number).missed) === 0)).toEqual([]);
});
