/**
 * Release ddd0d02 has no rolling upgrade. Its client, command and configuration work with today's nodes, and its
 * registry is migrated once all its nodes are stopped.
 */
// @module-tag slow
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import type { Version } from '../../src/client/index.js';
import { type Build, FIRST_RELEASE, TODAY } from '../support/releases/builds.js';
import { MixedCluster, REGISTRY_KINDS } from '../support/releases/mixed-cluster.js';
import { noise } from '../support/releases/stock.js';

const VALUES = {
  text: 'größer',
  integer: -42,
  fraction: 1.5,
  bigint: 2n ** 62n,
  null: null,
  bytes: noise('bytes', 5_000),
  object: { at: new Date(0), list: [true] },
};

/** Every key of the release's configuration, with a value other than its default. */
const CONFIG = `
name: node-1
listen: 0.0.0.0:7001
advertise: 127.0.0.2:7002
unix: /run/henge/a.sock
http: 0.0.0.0:7003
registry: etcd:http://127.0.0.1:2379
memory: 128mb
maxValue: 4mb
workers: 3
zone: west
weight: 1.5
rf: 3
onPartition: fence
leaseTtl: 5s
grace: 2m
rejoinWindow: 1h
rebalanceRate: 10mb
drainOnStop: true
arena: /var/lib/henge/arena
secretFile: /etc/henge/secret
maxConnections: 500
idleTimeout: 2h
logLevel: warn
insecure: true
`;

describe.for(FIRST_RELEASE ? [FIRST_RELEASE] : [])('release $name', (release) => {
  describe("with today's nodes", () => {
    let cluster: MixedCluster;
    beforeAll(async () => {
      cluster = await MixedCluster.start(TODAY, 'ab', { hasUsers: false });
      return () => cluster[Symbol.asyncDispose]();
    });

    test('both clients read the values', async () => {
      await using writer = await cluster.connect(release);
      await using reader = await cluster.connect(TODAY);
      await writer.setMany(Object.entries(VALUES), { ack: 'all' });
      for (const client of [writer, reader]) {
        expect(await client.getMany(Object.keys(VALUES))).toEqual(Object.values(VALUES));
      }
    });

    test('the calls that the release has work', async () => {
      await using client = await cluster.connect(release);
      const cache = client.namespace('calls');
      const version = (await cache.set('a', 1, { ifAbsent: true, ttl: '1h' })) as Version;
      expect(await cache.getEntry('a')).toMatchObject({ value: 1, version });
      expect(await cache.set('a', 3, { ifVersion: version, keepTtl: true })).toBeDefined();
      expect(await cache.delete('a', { ifVersion: version })).toBe(false);
      expect(await cache.touch('a', '2h')).toBe(true);
      expect(await cache.ttl('a')).toBeGreaterThan(3_600_000);
      expect([await cache.increment('a', 4), await cache.decrement('a')]).toEqual([7, 6]);
      expect([await cache.append('t', 'ab'), await cache.append('t', 'c')]).toEqual([2, 3]);
      expect(await cache.getOrSet('loaded', async () => 'stone')).toBe('stone');
      expect(await cache.deleteMany(['t', 'loaded', 'absent'])).toBe(2);
      // The release's scan lists a key once for each copy.
      const scanned = new Set<unknown>();
      for await (const key of cache.scan()) scanned.add(key);
      expect([...scanned]).toEqual(['a']);
      expect([await cache.clear(), await cache.has('a')]).toEqual([1, false]);
    });

    test('the command reads, writes and reports', async () => {
      const run = async (line: string): Promise<string> => {
        const finished = await cluster.command(release, ...line.split(' '));
        expect(finished, line).toMatchObject({ status: 0 });
        return finished.stdout.trim();
      };
      await run('set cli:a stone --ttl 1h');
      expect(await run('get cli:a')).toBe('stone');
      for (const line of ['status', 'where cli:a']) expect(await run(line), line).not.toMatch(/undefined|NaN/);
    });
  });

  test('its configuration file means the same', async () => {
    using folder = scratch();
    const file = join(folder.path, 'henge.yaml');
    const settingsOf = async ({ main }: Build) => {
      const printed = await henge(['serve', `--config=${file}`, '--print-config'], {}, '', main);
      expect(printed).toMatchObject({ status: 0, stderr: '' });
      // The release prints milliseconds without their unit.
      return printed.stdout.split('\n').map((line) => line.replace(/(?:(?<=\d)ms)? +#/, ' #'));
    };
    writeFileSync(file, CONFIG);
    expect(await settingsOf(TODAY)).toEqual(expect.arrayContaining(await settingsOf(release)));
  });

  test.for(REGISTRY_KINDS)("its running nodes refuse today's, and stay unharmed (%s)", async (registry) => {
    await using cluster = await MixedCluster.start(release, 'a', { registry, config: { leaseTtl: '2s' } });
    const words = [`--config=${cluster.path('henge.json')}`, '--listen=127.0.0.1:0', '--http=127.0.0.1:0'];
    const { status, stdout, stderr } = await henge(['serve', '--name=b', ...words]);
    expect(`${status} ${stdout}${stderr}`).toMatch(
      /^2 [\s\S]*first build of 0\.1\.0 still run in .* \(a\): stop all of them/,
    );
    await expect(cluster.connect(TODAY, { connectDeadlineMs: 2_000 })).rejects.toThrow('upgrade the nodes first');
    expect(cluster.node('a').log.filter(({ event }) => event === 'lease-lost')).toEqual([]);
    await cluster.stopNode('a');
    expect(await cluster.startNode(release, 'a')).toBe('warm');
  });
});
