/** `henge prepare-stop` with real nodes. The tests share a cluster, and the last ones shrink it. */
// @module-tag slow
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { henge } from '../../rig/command.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';

const KEYS = Array.from({ length: 1_000 }, (_, at) => `key:${at}`);

describe('henge prepare-stop', { timeout: 180_000 }, () => {
  let cluster: TestCluster;
  const command = (...words: string[]) => henge([...words, `--seeds=${cluster.seeds}`, '--deadline=5s']);
  const prepare = (...words: string[]) => command('prepare-stop', ...words);
  const verdict = async (name: string) => JSON.parse((await prepare(name, '--wait=1ms', '--json')).stdout);
  const connect = () => Henge.connect({ seeds: cluster.seeds.join(), deadlineMs: 20_000, ack: 'all' });

  async function stop(name: string): Promise<void> {
    expect(await prepare(name)).toMatchObject({ status: 0 });
    cluster.node(name).signal('SIGTERM');
    await cluster.node(name).ended;
  }

  async function countKeys(): Promise<number> {
    await using app = await connect();
    return (await app.getMany(KEYS)).filter(Boolean).length;
  }

  beforeAll(async () => {
    cluster = await TestCluster.start('abc', '--rf=2', '--dead-timeout=10m');
    await cluster.isInSync();
    await using app = await connect();
    await app.setMany(KEYS.map((key) => [key, 'value']));
  }, 120_000);
  afterAll(() => cluster?.[Symbol.asyncDispose]());

  it('keeps the stop permit for one node until it is given back or its time is over', { tags: ['smoke'] }, async () => {
    const throughA = [`--seeds=${cluster.node('a').address}`, '--forward=always', '--deadline=5s'];
    expect((await prepare('a')).stdout).toBe('a may stop: the other nodes have all its items\n');
    expect(await verdict('b')).toMatchObject({ mayStop: false, code: 'turn', staying: ['c'] });
    await prepare('a', '--cancel');
    expect(await prepare('b', '--hold=100ms')).toMatchObject({ status: 0 });
    expect(await henge(['prepare-stop', 'c', '--hold=100ms', ...throughA])).toMatchObject({ status: 0 });
  });

  it('refuses a name that no node has', async () => {
    expect(await prepare('d')).toMatchObject({ status: 1, stderr: 'henge: There is no node d.\n' });
  });

  it('loses no key when all nodes are restarted at the same moment', async () => {
    await Promise.all([...'abc'].map((name) => stop(name).then(() => cluster.startNode(name))));
    expect(await countKeys()).toBe(KEYS.length);
  });

  it('waits for a node that never returns until its copies are rebuilt', async () => {
    await stop('c');
    expect(await verdict('c')).toMatchObject({ mayStop: true, code: 'down' });
    expect(await prepare('b', '--wait=1ms')).toMatchObject({ status: 1, stderr: expect.stringContaining('c is down') });
    await Promise.all([stop('b'), command('remove', 'c')]);
    expect(await countKeys()).toBe(KEYS.length);
  });

  it('does not spare the last node of a larger cluster', async () => {
    await command('remove', 'b');
    expect(await verdict('a')).toMatchObject({ mayStop: false, code: 'only-copy' });
  });
});
