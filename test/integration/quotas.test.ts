/** Memory quotas with real nodes: the command, the registry's record, and what they do for a neighbour of a flood. */
// @module-tag slow
import { writeFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { Random } from '../../rig/random.js';
import { Henge } from '../../src/client/index.js';
import type { QuotaList, QuotaRecord } from '../../src/cluster/index.js';
import { openRegistry } from '../../src/daemon/registry/index.js';
import { readUsage } from '../../src/usage/gather.js';
import { TestCluster } from '../support/cluster.js';
import { describeBuilds, RELEASES, TODAY } from '../support/releases/builds.js';
import { MixedCluster, REGISTRY_KINDS } from '../support/releases/mixed-cluster.js';

const LONG = { timeout: 240_000 };
const SOON = { timeout: 30_000 };
const PAGES = 200;
const [PAGE, ITEM] = ['p'.repeat(20_000), 'c'.repeat(200)];

const seedsOf = (cluster: TestCluster) => cluster.running.map(({ address }) => address);
const run = (cluster: TestCluster, ...words: string[]) =>
  henge([...words, `--seeds=${seedsOf(cluster)}`, '--deadline=10s']);
const connect = (cluster: TestCluster) => Henge.connect({ seeds: seedsOf(cluster), deadlineMs: 30_000 });
const listed = async (cluster: TestCluster) =>
  JSON.parse((await run(cluster, 'quota', 'list', '--json')).stdout).quotas;
const all = <T>(length: number, call: (at: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, at) => call(at)));

/** The prefixes in a node's store, which its usage report shows. */
async function enforcedBy(client: Henge, name: string): Promise<readonly string[]> {
  return (await readUsage(client, { nodes: [name] })).quotas.map(({ prefix }) => prefix);
}

/** A shop reads pages that take a quarter of 16 MiB. A crawler writes small items, and reads each once on average. */
class Neighbours {
  readonly #random = new Random(1);
  #step = 0;

  constructor(private readonly client: Henge) {}

  async open(): Promise<void> {
    for (let round = 0; round < 4; round++) await all(PAGES, (id) => this.#view(id));
  }

  /** Resolves to the shop's hit ratio. A hundred steps write more than a node holds. */
  async flood(steps: number): Promise<number> {
    let hits = 0;
    for (const end = this.#step + steps; this.#step < end; this.#step++) {
      const recent = () => Math.floor(1_000 * Math.max(0, this.#step - 100 * this.#random.next()));
      await all(1_000, (at) => this.client.set(`crawl:${1_000 * this.#step + at}`, ITEM));
      await all(1_000, (at) => this.client.get(`crawl:${recent() + at}`));
      hits += (await all(6, () => this.#view(this.#random.below(PAGES)))).filter(Boolean).length;
    }
    return hits / (6 * steps);
  }

  async #view(id: number): Promise<boolean> {
    const isHit = (await this.client.get(`shop:page:${id}`)) !== undefined;
    if (!isHit) await this.client.set(`shop:page:${id}`, PAGE);
    return isHit;
  }
}

describe('a shop beside a flood', LONG, () => {
  test('keeps its hits with a minimum, and the list shows who was evicted', { tags: ['smoke'] }, async () => {
    await using cluster = await TestCluster.start('a', '--memory=16mb');
    await using client = await connect(cluster);
    const neighbours = new Neighbours(client);
    await neighbours.open();
    expect((await run(cluster, 'quota', 'set', 'shop:', '--min=40%')).stdout).toBe("'shop:' has at least 40 %\n");
    await run(cluster, 'quota', 'set', 'crawl:', '--max=100%');
    await neighbours.flood(100);
    expect(await neighbours.flood(100)).toBeGreaterThanOrEqual(0.95);
    const [crawl, shop] = await listed(cluster);
    expect(shop).toMatchObject({ prefix: 'shop:', minShare: 0.4, maxShare: null, evictedItems: 0 });
    expect(crawl.evictedItems).toBeGreaterThan(0);
  });

  test.for([
    ['shop:', '--min=40%', 1],
    ['shop:', '--min=40%', 2],
    ['shop:', '--min=6mb', 2],
    ['crawl:', '--max=40%', 1],
    ['crawl:', '--max=40%', 2],
  ] as const)(
    'keeps its hits with %s %s and %i workers, over a join and a failover',
    async ([prefix, limit, workers]) => {
      await using cluster = await TestCluster.start('ab', '--memory=16mb', `--workers=${workers}`);
      await cluster.isInSync();
      await using client = await connect(cluster);
      expect(await run(cluster, 'quota', 'set', prefix, limit)).toMatchObject({ status: 0 });
      const neighbours = new Neighbours(client);
      await neighbours.open();
      await neighbours.flood(100);
      const steady = await neighbours.flood(100);
      const [joining] = await Promise.all([neighbours.flood(100), cluster.startNode('c')]);
      await cluster.settles(client);
      const joined = await neighbours.flood(100);
      await cluster.isInSync();
      await cluster.node('a').kill();
      await cluster.topology('b', ({ away }) => String(away) === 'a');
      const failedOver = await neighbours.flood(150);
      for (const [phase, ratio] of Object.entries({ steady, joining, joined, failedOver }))
        expect(ratio, phase).toBeGreaterThanOrEqual(0.95);
    },
  );
});

describe('henge quota', LONG, () => {
  test('changes only the limits that it is given, and refuses what is impossible', async () => {
    await using cluster = await TestCluster.start('ab');
    const quota = (line: string) => run(cluster, 'quota', ...line.split(' '));
    await quota('set shop: --min 60%');
    expect((await quota('set shop: --max 25mb')).stdout).toBe("'shop:' has at least 60 % and at most 25.0 MiB\n");
    for (const [line, status, why] of [
      ['set a:', 2, '--min, --max or both'],
      ['set a: --min 0', 2, 'above 0'],
      ['set a:* --min 1%', 2, 'literal'],
      ['set a: --min 2% --max 1%', 2, 'above its maximum'],
      ['set shop: --max 1mb', 1, 'above its maximum'],
      ['set a: --min 41%', 1, '101 %'],
      ['set a: --min 20mb', 1, 'in one copy'],
      ['set a: --min none', 1, 'no limit'],
      ['remove shop', 1, "no quota for 'shop'"],
    ] as const)
      expect(await quota(line), line).toMatchObject({ status, stdout: '', stderr: expect.stringContaining(why) });
    const { stdout } = await quota('set shop: --min none --json');
    expect(JSON.parse(stdout)).toMatchObject({ minShare: null, maxBytes: 25 * 2 ** 20 });
    expect(await quota('set a\x1b --max 1%')).toMatchObject({ status: 0 });
    expect(await quota('remove a\\x1b')).toMatchObject({ status: 0 });
    expect(await quota('remove shop:')).toMatchObject({ status: 0 });
    expect(await listed(cluster)).toEqual([]);
  });

  test('lists what is missing, and warns of minimums that no longer fit', async () => {
    await using cluster = await TestCluster.start('abc', '--memory=32mb');
    await cluster.isInSync();
    expect(await run(cluster, 'quota', 'set', 'shop:', '--min=36mb')).toMatchObject({ status: 0 });
    const json = async () => JSON.parse((await run(cluster, 'quota', 'list', '--json')).stdout);
    expect(await json()).toMatchObject({ estimated: { items: false }, isOvercommitted: false });
    await cluster.node('c').kill();
    await cluster.topology('a', ({ away }) => String(away) === 'c');
    const list = () => run(cluster, 'quota', 'list');
    // A command that still finds c present has other words.
    await expect.poll(async () => (await list()).stdout).toContain('incomplete: c is away');
    expect((await list()).stderr).toMatch(/do not hold in full.*tightest node/);
    const incomplete = expect.arrayContaining([expect.objectContaining({ code: 'away' })]);
    expect(await json()).toMatchObject({ incomplete, isOvercommitted: true });
  });

  test('loses no change and exceeds no limit when operators use several nodes at once', async () => {
    await using cluster = await TestCluster.start('abc');
    await using client = await connect(cluster);
    const race = async (count: number, name: string, limits: object): Promise<number> => {
      const set = (at: number) =>
        client.operate('abc'.charAt(at % 3), { kind: 'quota-set', prefix: name + at, ...limits }, 30_000);
      return (await all(count, (at) => set(at).then(Boolean, () => false))).filter(Boolean).length;
    };
    expect(await race(12, 'min', { min: { share: 0.25 } })).toBe(4);
    expect(await race(36, 'max', { max: { share: 0.25 } })).toBe(36);
    expect(await race(36, 'more', { max: { share: 0.25 } })).toBe(24);
    for (const name of 'abc') await expect.poll(() => enforcedBy(client, name), SOON).toHaveLength(64);
  });

  test('needs the role admin for changes, and shows other users only their quotas', async () => {
    await using cluster = await MixedCluster.start(TODAY, 'a');
    await cluster.addUser(TODAY, 'shop', '--role', 'read', 'write', '--prefix', 'shop:cart:');
    for (const prefix of ['crawl:', 'shop:', 'shop:cart:1', 'shop:page:'])
      await cluster.command(TODAY, 'quota', 'set', prefix, '--min=10%');
    await expect
      .poll(() => cluster.connect(TODAY, { user: 'shop' }).then((one) => one.close().then(() => true)), SOON)
      .toBe(true);
    await using shop = await cluster.connect(TODAY, { user: 'shop' });
    const { quotas } = (await shop.operate('a', { kind: 'quotas' }, 10_000)) as QuotaList;
    expect(quotas.map(({ prefix }) => prefix)).toEqual(['shop:', 'shop:cart:1']);
    for (const kind of ['quota-set', 'quota-remove'])
      await expect(shop.operate('a', { kind, prefix: 'shop:cart:1', min: { share: 0.5 } }, 10_000)).rejects.toThrow(
        'admin',
      );
  });
});

describe('quotas', LONG, () => {
  test('outlive a dead primary process, the loss of the registry, and a restart of all nodes', async () => {
    await using cluster = await new TestCluster({ hasArenas: true }).bootstrap('ab');
    const enforced = async () => {
      await using client = await connect(cluster);
      return [await enforcedBy(client, 'a'), await enforcedBy(client, 'b')].join();
    };
    await run(cluster, 'quota', 'set', 'old:', '--min=10%');
    await cluster.node('a').killPrimary();
    expect(await run(cluster, 'quota', 'set', 'shop:', '--min=10%')).toMatchObject({ status: 0 });
    await run(cluster, 'quota', 'remove', 'old:');
    await cluster.node('a').start();
    await expect.poll(enforced, SOON).toBe('shop:,shop:');

    await cluster.removeRegistry();
    await expect.poll(() => cluster.record('quotas'), SOON).toMatchObject({ quotas: [{ prefix: 'shop:' }] });
    await cluster.isInSync();
    await Promise.all(cluster.nodes.map((node) => node.stop()));
    await Promise.all(cluster.nodes.map((node) => node.start()));
    await expect.poll(enforced, SOON).toBe('shop:,shop:');
  });

  test('move to another registry', async () => {
    await using cluster = await TestCluster.start('a');
    await run(cluster, 'quota', 'set', 'shop:', '--min=10%');
    await cluster.node('a').stop();
    const target = `dir:${cluster.path('other')}`;
    expect(await henge(['registry', 'move', cluster.location, target])).toMatchObject({ status: 0 });
    const registry = await openRegistry(target);
    onTestFinished(() => registry.close());
    expect((await registry.get('quotas'))?.value).toMatchObject({ quotas: [{ prefix: 'shop:' }] });
  });

  test('in a damaged record stop no node, and are reported until they are set again', async () => {
    await using cluster = await TestCluster.start('a');
    const status = async () => (await run(cluster, 'status')).stdout;
    await cluster.rewrite('quotas', () => ({ quotas: [{ prefix: '', min: { share: 7 } }], counter: 1 }));
    await cluster.node('a').stop();
    await cluster.node('a').start();
    await expect.poll(status, SOON).toContain('quotas is damaged');
    expect(await run(cluster, 'quota', 'set', 'shop:', '--min=10%')).toMatchObject({ status: 0 });
    await expect.poll(status, SOON).not.toContain('damaged');
  });

  test('follow a file, unless it has a mistake', async () => {
    using folder = scratch();
    const file = `${folder.path}/quotas.yaml`;
    writeFileSync(file, 'quotas: [{ prefix: "shop:", min: 30% }, { prefix: "crawl:", max: 2mb }]');
    await using cluster = await TestCluster.start('ab', `--quota-file=${file}`);
    const prefixes = async () =>
      ((await cluster.record('quotas')) as QuotaRecord | undefined)?.quotas.map(({ prefix }) => prefix).join();
    await run(cluster, 'quota', 'set', 'own:', '--min=10%');
    await expect.poll(prefixes, SOON).toBe('crawl:,own:,shop:');
    expect((await run(cluster, 'quota', 'remove', 'shop:')).stderr).toContain(`is declared in ${file}`);
    expect((await run(cluster, 'quota', 'list')).stdout).toMatch(/^own: .* command\nshop: .* file$/m);

    writeFileSync(file, 'quotas: [{ prefix: "shop:", min: 1tb }]');
    await expect.poll(async () => (await run(cluster, 'status')).stdout, SOON).toMatch(/not applied.*one copy/);
    expect(await prefixes()).toBe('crawl:,own:,shop:');
    writeFileSync(file, 'quotas: [{ prefix: "shop:", min: 1mb }]');
    await expect.poll(prefixes, SOON).toBe('own:,shop:');
  });

  test('a node that does not coordinate reports a quota file that is missing or not in force', LONG, async () => {
    using folder = scratch();
    const file = `${folder.path}/quotas.yaml`;
    await using cluster = await TestCluster.startIn({ b: { words: [`--quota-file=${file}`] } }, 'a');
    await cluster.startNode('b');
    const status = () => expect.poll(async () => (await run(cluster, 'status')).stdout, { ...SOON, interval: 2_000 });
    await status().toMatch(/not applied.*no such file/);
    writeFileSync(file, 'quotas: [{ prefix: "shop:", min: 1% }]');
    await status().toContain("differs from the coordinator's quotas; give all nodes the same --quota-file");
  });
});

describeBuilds(RELEASES, 'quotas in a cluster with a node of', (release) => {
  test.for(REGISTRY_KINDS)(
    'reach both nodes from either command, and outlast its upgrade (%s)',
    LONG,
    async (registry) => {
      await using cluster = await MixedCluster.start(release, 'a', { registry });
      await cluster.startNode(TODAY, 'b');
      await cluster.settles();
      await using client = await cluster.connect(TODAY);
      expect(await cluster.command(release, 'quota', 'set', 'crawl:', '--max=4mb')).toMatchObject({ status: 0 });
      expect(await cluster.command(TODAY, 'quota', 'set', 'shop:', '--min=4mb')).toMatchObject({ status: 0 });
      const expectInForce = async (): Promise<void> => {
        for (const name of 'ab') await expect.poll(() => enforcedBy(client, name), SOON).toEqual(['crawl:', 'shop:']);
        for (const build of [release, TODAY]) {
          const { stdout, stderr } = await cluster.command(build, 'quota', 'list');
          expect(stdout, stderr).toMatch(/^crawl: .*\nshop: /m);
        }
      };

      await expectInForce();
      await cluster.restart(TODAY, 'a');
      await expectInForce();
    },
  );
});
