/** Registry records have a format version, and a node leaves a record of a newer one alone. */
// @module-tag slow
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { Etcd } from '../../rig/etcd.js';
import { scratch } from '../../rig/folders.js';
import type { RecordKey, Registry } from '../../src/cluster/index.js';
import { parseRegistryLocation } from '../../src/daemon/config/registry-location.js';
import { DirectoryRegistry } from '../../src/daemon/registry/directory/registry.js';
import { EtcdRegistry } from '../../src/daemon/registry/etcd/registry.js';
import { openRegistry } from '../../src/daemon/registry/index.js';
import { TestDaemon } from '../support/daemon.js';
import { isEtcdInstalled } from '../support/etcd.js';

describe.for(isEtcdInstalled ? ['folder', 'etcd'] : ['folder'])('records in a registry (%s)', (kind) => {
  let folder: ReturnType<typeof scratch>;
  let etcd: Etcd | undefined;
  let location: string;
  let words: readonly string[];
  /** Shows the records as they are stored. */
  let stored: Registry;

  beforeEach(async () => {
    folder = scratch();
    etcd = kind === 'etcd' ? await Etcd.start() : undefined;
    location = etcd === undefined ? `dir:${folder.path}/registry` : `etcd:${etcd.url}`;
    const parsed = parseRegistryLocation(location);
    stored =
      parsed.kind === 'etcd'
        ? new EtcdRegistry(location, parsed)
        : await DirectoryRegistry.open(`${folder.path}/registry`);
    writeFileSync(join(folder.path, 'secret'), 'a secret that is long enough', { mode: 0o600 });
    words = [`--registry=${location}`, `--secret-file=${folder.path}/secret`, '--workers=1'];
  });
  afterEach(async () => {
    stored.close();
    await etcd?.[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  async function writeNewer(key: RecordKey) {
    const found = await stored.get(key);
    await stored.put(key, { ...(found?.value as object), format: 2, unknown: true }, found?.revision ?? 0);
    return stored.get(key);
  }

  test('are written with format 1, and read with or without it', async () => {
    const registry = await openRegistry(location);
    const lease = await registry.openLease(3_000);
    await lease.hold('alive/a', { incarnation: 'x' });
    await registry.put('rebalance', { isPaused: true }, 0);
    await stored.put('config', { rf: 2 }, 0);
    const valuesIn = (one: Registry) =>
      Promise.all((['alive/a', 'rebalance', 'config'] as const).map(async (key) => (await one.get(key))?.value));
    expect(await valuesIn(stored)).toEqual([{ format: 1, incarnation: 'x' }, { format: 1, isPaused: true }, { rf: 2 }]);
    expect(await valuesIn(registry)).toEqual([{ incarnation: 'x' }, { isPaused: true }, { rf: 2 }]);
    await lease.close();
    registry.close();
  });

  test.for(['topology', 'rebalance'] as const)(
    'a node does not start on a newer %s, and writes nothing',
    async (key) => {
      const newer = await writeNewer(key);
      const { status, stdout, stderr } = await henge(['serve', '--listen=127.0.0.1:0', '--http=127.0.0.1:0', ...words]);
      expect(status).not.toBe(0);
      expect(stdout + stderr).toContain(
        `the record ${key} in ${location} has format 2, and this version of Henge reads`,
      );
      expect(await stored.list('')).toEqual([newer]);
    },
  );

  test('a running node reports a newer record, goes on serving, and does not change it', async () => {
    await using node = await TestDaemon.start(folder.path, ...words);
    const command = (...line: string[]) => henge([...line, `--seeds=${node.address}`, '--deadline=10s']);
    const newer = [await writeNewer('rebalance'), await writeNewer('topology')];
    expect((await node.event('record-format')).msg).toMatch(/has format 2.*upgrade this node/);
    expect(await command('rebalance', 'pause')).toMatchObject({ status: 1, stderr: expect.stringMatching(/format 2/) });
    expect(await command('set', 'key', 'value')).toMatchObject({ status: 0 });
    node.signal('SIGTERM');
    expect(await node.ended).toBe(0);
    expect([await stored.get('rebalance'), await stored.get('topology')]).toEqual(newer);
  });
});
