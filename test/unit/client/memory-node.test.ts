/** What no client can stop half-way: the steps of a clear on the in-memory node. */
import { expect, test } from 'vitest';
import { MemoryNode } from '../../../src/client/testing/memory-node.js';
import { Opcode, readRequest, requestFrame, Status } from '../../../src/protocol/index.js';

test('a large clear ends all keys at once, frees them in steps, and is finished if its client leaves', () => {
  let now = 0;
  const node = new MemoryNode(() => now);
  const run = (opcode: number, key: string, extrasBytes = 0) =>
    node.run(readRequest(requestFrame({ opcode, id: 1, key: Buffer.from(key), extras: Buffer.alloc(extrasBytes) }), 0));
  for (let at = 0; at < 6_000; at++) run(Opcode.SET, `key${at}`, 8);

  run(Opcode.CLEAR, 'key', 16);
  expect(node.items.size).toBe(1_000);
  expect(run(Opcode.GET, 'key5999').status).toBe(Status.NOT_FOUND);

  run(Opcode.SET, 'key5998', 8);
  now += 60_000;
  node.sweep();
  expect([...node.items.keys()]).toEqual(['key5998']);
});
