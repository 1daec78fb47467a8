/** Clients and nodes of releases work through a demotion, except that nodes up to 0.3.0 prevent one. */
// @module-tag slow
import { expect, test } from 'vitest';
import { expectUnharmed, jsonOf } from '../support/demotion.js';
import {
  describeBuilds,
  FIRST_RELEASE,
  PRE_QUOTA_RELEASES,
  QUOTA_RELEASES,
  RELEASES,
  TODAY,
} from '../support/releases/builds.js';
import { MixedCluster } from '../support/releases/mixed-cluster.js';

const LONG = { timeout: 240_000 };
const KEYS = Array.from({ length: 100 }, (_, at) => `kept:${at}`);

describeBuilds([...(FIRST_RELEASE ? [FIRST_RELEASE] : []), ...RELEASES], 'a client of', (release) => {
  test('reads and writes through a demotion and a promotion', LONG, async () => {
    const config = { leaseTtl: '20s', demoteSlowNodes: 'false' };
    await using cluster = await MixedCluster.start(TODAY, 'abc', { hasUsers: false, config });
    await using client = await cluster.connect(release);
    await Promise.all(KEYS.map((key) => client.set(key, key, { ack: 'all' })));
    await expectUnharmed([client], async (writesGoOn) => {
      for (const kind of ['demote', 'promote']) {
        const status = await jsonOf(cluster.command(TODAY, kind, 'c', '--json'));
        expect(status).toMatchObject({ isBypassed: kind === 'demote' });
        await writesGoOn();
        for (const read of ['primary', 'nearest', 'quorum'] as const) {
          expect(await client.getMany(KEYS, { read }), read).toEqual(KEYS);
        }
      }
    });
  });
});

describeBuilds(QUOTA_RELEASES, 'beside nodes of', (release) => {
  test('an old and a new node are each demoted and promoted', LONG, async () => {
    const config = { leaseTtl: '20s', demoteSlowNodes: 'false' };
    await using cluster = await MixedCluster.start(release, 'ab', { hasUsers: false, config });
    await cluster.startNode(TODAY, 'c');
    await cluster.settles();
    await using client = await cluster.connect(TODAY);
    await Promise.all(KEYS.map((key) => client.set(key, key, { ack: 'all' })));
    await expectUnharmed([client], async (writesGoOn) => {
      for (const name of 'bc') {
        for (const kind of ['demote', 'promote']) {
          const status = await jsonOf(cluster.command(TODAY, kind, name, '--json'));
          expect(status).toMatchObject({ isBypassed: kind === 'demote' });
          await writesGoOn();
          expect(await client.getMany(KEYS, { read: 'quorum' })).toEqual(KEYS);
        }
      }
    });
  });
});

describeBuilds(PRE_QUOTA_RELEASES.slice(-1), 'a cluster of', (release) => {
  test('demotes nobody and says why, until its last node is upgraded', LONG, async () => {
    await using cluster = await MixedCluster.start(release, 'abc');
    const demote = () => cluster.command(TODAY, 'demote', 'c', '--json');
    expect(await demote()).toMatchObject({ status: 1, stderr: expect.stringContaining('too old for this command') });
    await cluster.restart(TODAY, 'bc');
    expect(await demote()).toMatchObject({ status: 1, stderr: expect.stringContaining('runs an older release') });
    await expect
      .poll(() => jsonOf(cluster.command(TODAY, 'status', '--json')))
      .toMatchObject({
        nodes: [{ links: [], roundTripMs: expect.any(Number) }, { condition: 'in' }, { condition: 'in' }],
      });
    await cluster.restart(TODAY, 'a');
    expect(await jsonOf(demote())).toMatchObject({ isDemoted: true });

    await cluster.addUser(TODAY, 'app', '--role', 'read', 'write');
    const promoteAsApp = async () => {
      await using app = await cluster.connect(TODAY, { user: 'app' });
      return await app.operate('a', { kind: 'promote', member: 'c' }, 10_000);
    };
    await expect.poll(() => promoteAsApp().catch(String)).toContain('it needs admin');
  });
});
