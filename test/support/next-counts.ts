/** Compares `henge usage` with what a real Next.js app says of its cache, and finds its pages by their routes. */
import { expect, it, onTestFinished } from 'vitest';
import { commandFor } from '../../rig/command.js';
import { Henge, type MissCause } from '../../src/index.js';
import type { TestCluster } from './cluster.js';
import { type App, Instance, Origin, POLL_TIMEOUT } from './next.js';
import { countsOf, Tally } from './read-counts.js';

/** For each kind of entry: its paths, its keys, and what the origin adds to its name. */
const ROWS = [
  ['/page', 'page:/page/', '-page'],
  ['/route', 'page:/route/', ''],
  ['/classic', 'page:/classic/', ''],
  ['/data/fetch', 'fetch:', ''],
  ['/data/unstable', 'fetch:', ''],
  ['/data/cached', 'function:', ''],
  ['/data/remote', 'function:', ''],
] as const;

/** Declares the tests. `setup` gives the built app and a running cluster. */
export function itCountsLikeNext(setup: () => { readonly app: App; readonly cluster: TestCluster }): void {
  async function start(namespace: string) {
    const { app, cluster } = setup();
    const use = <T extends AsyncDisposable>(part: T): T => {
      onTestFinished(async () => part[Symbol.asyncDispose]());
      return part;
    };
    const origin = use(new Origin());
    await origin.listen();
    const variables = { ORIGIN: origin.url, HENGE_SEEDS: cluster.seeds.join(','), HENGE_NAMESPACE: namespace };
    const instance = use(await Instance.start(app, variables));
    await instance.idle();
    return { origin, instance, client: use(await Henge.connect({ seeds: cluster.seeds, deadlineMs: 30_000 })) };
  }

  it.for(ROWS)('counts the lookups of %s as Next does', async ([kind, prefix, suffix]) => {
    const namespace = `counts${kind.replaceAll('/', '-')}`;
    const { origin, instance, client } = await start(namespace);
    const tally = new Tally();
    const visit = async (name: string, cause?: MissCause) => {
      const before = origin.loads(name + suffix);
      const shown = await instance.load(`${kind}/${name}`);
      await instance.idle();
      tally.note(shown <= before, cause);
    };
    const invalidate = (what: Parameters<Instance['invalidate']>[0]) =>
      instance.invalidate(what).then(() => instance.idle());

    for (const name of ['one', 'one', 'one', 'large', 'large', 'large']) await visit(name);
    if (!kind.startsWith('/data')) await visit('early0');
    await invalidate({ tag: 'unrelated' });
    for (const name of ['one', 'two', 'two']) await visit(name);
    if (kind === '/classic') await instance.text('/api/revalidate?path=/classic/one');
    else await invalidate({ tag: 'one' });
    for (const name of ['one', 'one']) await visit(name, 'invalidated');
    await invalidate({ tag: 'two', profile: 'max' });
    for (const name of ['two', 'two']) await visit(name, 'invalidated');
    expect(tally.counts.hits).toBeGreaterThan(7);
    await expect.poll(() => countsOf(client, `${namespace}:${prefix}`), POLL_TIMEOUT).toEqual(tally.counts);
  });

  it('counts images, and stale data that a render does not use', async () => {
    const { origin, instance, client } = await start('counts');
    const images = new Tally();
    for (let visits = 0; visits < 3; visits++) {
      const response = await fetch(`${instance.url}/_next/image?url=/picture.png&w=64&q=75`);
      images.note(response.headers.get('x-nextjs-cache') === 'HIT');
      await instance.idle();
    }
    await instance.load('/page/one');
    await instance.invalidate({ tag: 'one', profile: 'max' });
    await instance.idle();
    await instance.load('/page/one');
    await instance.idle();
    expect(origin.loads('one-page')).toBe(2);
    await expect.poll(() => countsOf(client, 'counts:image:'), POLL_TIMEOUT).toEqual(images.counts);
    await expect.poll(() => countsOf(client, 'counts:fetch:'), POLL_TIMEOUT).toEqual({ absent: 1, invalidated: 1 });
  });

  it('lets the command find a page by its route, as the manual says', async () => {
    const { instance } = await start('routes');
    const command = commandFor(setup().cluster.seeds.join());
    const run = async (...words: string[]) => (await command(...words)).stdout;
    const explain = async (route: string) =>
      JSON.parse(await run('explain', '--page', route, '--namespace=routes', '--json'));
    for (let id = 30; id < 50; id++) for (const kind of ['page', 'classic']) await instance.load(`/${kind}/${id}`);
    await instance.text('/');
    await instance.idle();
    const { key, state, bytes } = await explain('/page/42');
    expect([state, bytes > 0]).toEqual(['present', true]);
    expect(await run('scan', 'routes:page:/page/42:')).toBe(`${key}\n`);
    const { groups } = JSON.parse(await run('usage', '--prefix=routes:page:', '--json'));
    expect(groups.map(({ prefix }: { prefix: string }) => prefix)).toEqual(
      expect.arrayContaining(['routes:page:/page/', 'routes:page:/classic/']),
    );
    await instance.invalidate({ path: '/page/42' });
    await instance.idle();
    expect(await explain('/page/42/')).toMatchObject({ key, state: 'invalidated' });
    expect(await explain('/page/4')).toMatchObject({ state: 'absent' });
  });
}
