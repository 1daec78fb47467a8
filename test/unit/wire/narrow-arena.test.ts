/** An arena of an older release has room for one replication factor. It gets more only if that costs no item. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { scratch } from '../../../rig/folders.js';
import { installationOf } from '../../../src/cluster/index.js';
import { helloExtras, Opcode, Role, requestFrame, SLOTS } from '../../../src/protocol/index.js';
import { type ArenaOptions, loadAddon } from '../../../src/store/index.js';
import { withTables } from '../../support/tables.js';

const addon = loadAddon();
const MEMBER = { name: 'a', number: 1, address: 'a:1', zone: '', weight: 1, state: 'in' } as const;

/** Makes a file for one copy with so many values of 10 kB. Returns its options, and how many items it kept. */
function narrowArena(folder: string, values: number, isGraceful = true) {
  const file = join(folder, 'arena');
  const options: ArenaOptions = { bytes: 16 * 2 ** 20, valueBytesMax: 65_536, nodeName: 'a', nodeNumber: 1, file };
  const arena = addon.create({ ...options, copies: 1 });
  arena.install(installationOf(withTables({ epoch: 1, rf: 1, members: [MEMBER] }, SLOTS), true));
  const worker = arena.worker();
  const connection = worker.connect(false);
  worker.receive(connection, requestFrame({ opcode: Opcode.HELLO, id: 1, extras: helloExtras(Role.CLIENT) }));
  worker.takeNews();
  worker.greet(connection, Role.CLIENT, 0, Buffer.alloc(0));
  for (let id = 2; id < values + 2; id++) {
    const parts = { extras: Buffer.alloc(8), key: Buffer.from(`key-${id}`), value: Buffer.alloc(10_000) };
    worker.receive(connection, requestFrame({ opcode: Opcode.SET, id, ...parts }));
    worker.deliver();
  }
  worker.close();
  const { items } = arena.stats();
  arena.close(isGraceful);
  return { options, items };
}

async function reopened(options: ArenaOptions) {
  const arena = await addon.createLater(options);
  const found = { rfMax: arena.rfMax, items: arena.stats().items };
  arena.close(true);
  return found;
}

it('is migrated with all its items', async () => {
  using folder = scratch();
  const { options, items } = narrowArena(folder.path, 500);
  expect(items).toBe(500);
  expect(await reopened({ ...options, copiesMin: 1 })).toEqual({ rfMax: 1, items });
  expect(await reopened({ ...options, copiesMin: 1, mayWiden: true })).toEqual({ rfMax: 5, items });
});

it.for(['full', 'killed', 'without room for a copy'])('stays as it is when %s', async (state) => {
  using folder = scratch();
  const { options, items } = narrowArena(folder.path, state === 'full' ? 3_000 : 500, state !== 'killed');
  if (state === 'without room for a copy') mkdirSync(`${options.file}.migrating`);
  expect(await reopened({ ...options, copiesMin: 1, mayWiden: true })).toEqual({ rfMax: 1, items });
});

it('is migrated in any case if the cluster has more copies by now', async () => {
  using folder = scratch();
  const { options, items } = narrowArena(folder.path, 500, false);
  expect(await reopened({ ...options, copiesMin: 2 })).toEqual({ rfMax: 5, items });
});
