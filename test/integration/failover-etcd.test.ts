/** A killed node's lease in a real etcd is ended by its peers. The lease is too long to lapse in the test. */
import { expect, test } from 'vitest';
import { Etcd } from '../../rig/etcd.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';
import { isEtcdInstalled } from '../support/etcd.js';
import { RELEASES, TODAY } from '../support/releases/builds.js';
import { MixedCluster } from '../support/releases/mixed-cluster.js';

const KEYS = Array.from({ length: 100 }, (_, index) => `key-${index}`);

test.runIf(isEtcdInstalled).each(['an ordinary node', 'the coordinator'])(
  'writes go on before the lease has lapsed when %s is killed',
  { timeout: 45_000 },
  async (role) => {
    await using etcd = await Etcd.start();
    await using cluster = await TestCluster.start('abc', `--registry=etcd:${etcd.url}`, '--rf=2', '--lease-ttl=1m');
    await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 20_000 });
    await cluster.isInSync();
    await Promise.all(KEYS.map((key) => client.increment(key, 1, { ack: 'quorum' })));
    const { name: coordinator } = (await cluster.record('coordinator')) as { readonly name: string };
    const others = [...'abc'].filter((name) => name !== coordinator) as [string, string];
    const victim = role === 'the coordinator' ? coordinator : others[0];

    cluster.node(victim).killAll();
    await cluster.topology(others[1], ({ away }) => String(away) === victim);

    const counts = await Promise.all(KEYS.map((key) => client.increment(key, 1, { ack: 'quorum' })));
    expect(new Set(counts)).toEqual(new Set([2]));
  },
);

test.runIf(isEtcdInstalled).for(RELEASES)(
  'a coordinator of $name replaces a killed node whose lease a newer peer has ended',
  { timeout: 240_000, tags: ['slow'] },
  async (release) => {
    await using cluster = await MixedCluster.start(release, 'a', { registry: 'etcd', config: { leaseTtl: '1m' } });
    await Promise.all([...'bc'].map((name) => cluster.startNode(TODAY, name)));
    await cluster.settles();

    await cluster.node('c').kill();

    const isAway = () => cluster.node('a').log.some(({ event, away }) => event === 'publish' && String(away) === 'c');
    await expect.poll(isAway, { timeout: 20_000 }).toBe(true);
  },
);
