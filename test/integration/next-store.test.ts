/** The handlers of henge/next on a real node, without Next.js. Each `instance()` stands for a process of an app. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { FaultProxy, urlThrough } from '../../rig/network/index.js';
import { Build, noteTimeOfBuild } from '../../src/adapters/next/build.js';
import { FunctionCache } from '../../src/adapters/next/functions.js';
import { Loads } from '../../src/adapters/next/loads.js';
import { Log } from '../../src/adapters/next/log.js';
import { ResponseCache } from '../../src/adapters/next/responses.js';
import { Retries } from '../../src/adapters/next/retries.js';
import { Store } from '../../src/adapters/next/store.js';
import { Henge, type Keyspace } from '../../src/index.js';
import { JOURNAL_KEY } from '../../src/next-journal/journal.js';
import { now } from '../../src/next-journal/ledger.js';
import { TestDaemon } from '../support/daemon.js';
import { POLL_TIMEOUT } from '../support/next.js';
import { TestRegion } from '../support/regions.js';

const PAGE = { kind: 'APP_PAGE' };
const RANDOM_ID = 'V1StGXR8_Z5jdHi6B-myT';
const keyOf = (name: string) => `/route-cache/APP_PAGE/hash/$/${name}`;

describe('the handlers of henge/next', () => {
  const folder = scratch();
  const loads = new Loads();
  let node: TestDaemon;
  let admin: Henge;
  let keys: Keyspace;
  let clients: Henge[] = [];
  let count = 0;
  let namespace: string;

  /** A build that has rendered the pages /one and /two, whose tags are their names. */
  function buildOf(files: Record<string, string> = {}, madeAt = Date.now() - 60_000): Build {
    const root = join(folder.path, `build${++count}`);
    const all: Record<string, string> = { BUILD_ID: 'shop', 'server/preview-props.json': '{"previewModeId":"secret"}' };
    for (const name of ['one', 'two']) {
      const meta = { headers: { 'x-next-cache-tags': name }, routeCache: { key: keyOf(name), isFallback: false } };
      all[`server/app/${name}.meta`] = JSON.stringify(meta);
      all[`server/app/${name}.html`] = all[`server/app/${name}.rsc`] = 'built';
    }
    for (const [path, text] of Object.entries({ ...all, ...files })) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
    utimesSync(join(root, 'BUILD_ID'), madeAt / 1_000, madeAt / 1_000);
    return Build.in(join(root, 'server')) as Build;
  }

  function instance(build = buildOf(), seeds = node.address) {
    const client = new Henge({ seeds, deadlineMs: 30_000, compression: 'brotli' });
    clients.push(client);
    const store = new Store(client.namespace(namespace), new Log(), (work) => work());
    const parts = { store, loads, retries: new Retries(), build };
    const request = (headers = {}) => new ResponseCache(parts, headers, now());
    return {
      store,
      request,
      functions: new FunctionCache(store, loads, () => build),
      /** Starts an outage. */
      disconnect: () => client.close(),
      /** The text of a page, after any stale mark. */
      async show(name: string): Promise<string | undefined> {
        const entry = await request().get(keyOf(name), PAGE);
        const isStale = entry !== undefined && entry.lastModified < now() - 86_400_000;
        return entry && `${isStale ? 'stale ' : ''}${(entry.value as { html?: string }).html}`;
      },
      async render(name: string, html: string, { tag = name, headers = {}, meanwhile = async () => {} } = {}) {
        const cache = request(headers);
        await cache.get(keyOf(name), PAGE);
        await meanwhile();
        const value = { ...PAGE, html, headers: { 'x-next-cache-tags': tag } };
        await cache.set(keyOf(name), value, { cacheControl: { revalidate: false } });
      },
    };
  }

  beforeAll(async () => {
    // Each instance listens for the exit.
    process.setMaxListeners(0);
    node = await TestDaemon.start(folder.path);
    admin = await Henge.connect({ seeds: node.address, deadlineMs: 30_000, connectDeadlineMs: 30_000 });
  });

  afterAll(async () => {
    await admin?.close();
    await node?.[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  beforeEach(() => {
    namespace = `app${++count}`;
    keys = admin.namespace(namespace);
    vi.spyOn(console, 'warn').mockImplementation(() => {});
  });

  afterEach(async () => {
    await Promise.all(clients.map((client) => client.close()));
    clients = [];
    vi.restoreAllMocks();
  });

  it("serve neither the old page, a local copy nor the build's after an update was refused", async () => {
    const [a, b] = [instance(), instance()];
    expect(await a.show('one')).toBe('built');
    // As if the page were due: only then does a read take a stamp.
    a.store.stamps.add(await keys.stamp());
    await a.render('one', 'old');
    expect(await b.show('one')).toBe('old');

    await a.render('one', randomBytes(1_500_000).toString('base64'));

    for (const one of [a, b, b, instance()]) expect(await one.show('one')).toBeUndefined();
    await a.render('one', 'new');
    expect(await b.show('one')).toBe('new');
  });

  describe('given a page of the build', () => {
    it('serve it unless an earlier deployment invalidated it after the build', async () => {
      await instance(buildOf({ BUILD_ID: 'earlier' })).store.invalidate(['one'], 0);
      const deployed = instance();
      expect([await deployed.show('one'), await deployed.show('two')]).toEqual([undefined, 'built']);
      expect(await instance(buildOf({ BUILD_ID: 'later' }, Date.now() + 1_000)).show('one')).toBe('built');
    });

    it('serve it stale for as long as its invalidation allows', async () => {
      const [a, b] = [instance(), instance()];
      await a.store.invalidate(['one'], 3_600_000);
      await a.store.invalidate(['two'], 1);
      expect(await b.show('one')).toBe('stale built');
      await vi.waitFor(async () => expect(await b.show('two')).toBeUndefined(), POLL_TIMEOUT);
    });

    it('serve it after concurrent invalidations of other tags, and after more than the journal holds', async () => {
      const some = [instance(), instance(), instance()];
      await some[0]?.store.invalidate(['one'], 0);
      const tags = Array.from({ length: 500 }, (_, index) => `tag${index}`);
      for (let round = 0; round < 4; round++) await Promise.all(some.map(({ store }) => store.invalidate(tags, 0)));
      const later = instance();
      expect([await later.show('one'), await later.show('two')]).toEqual([undefined, 'built']);
      expect((await keys.get<string>(JOURNAL_KEY))?.length).toBeLessThanOrEqual(256 * 1_024);
    });

    it.each<[string, (store: Store) => Promise<unknown>]>([
      ['bypassed the journal', () => keys.invalidateTags('one')],
      ['was evicted with the journal', (store) => store.invalidate(['one'], 0).then(() => keys.delete(JOURNAL_KEY))],
      [
        'was followed by more tags than the journal holds',
        (store) => store.invalidate(['one', ...Array.from({ length: 5_000 }, (_, index) => `tag${index}`)], 0),
      ],
    ])('do not serve it after an invalidation that %s', async (_, invalidate) => {
      const { store } = instance();
      await store.invalidate(['other'], 0);
      await invalidate(store);
      await store.invalidate(['other'], 0);
      expect(await instance().show('one')).toBeUndefined();
    });

    it('do not go back to it when a later render is invalidated', async () => {
      const a = instance();
      await a.store.invalidate(['one'], 3_600_000);
      await a.render('one', 'rendered', { tag: 'added' });
      await a.store.invalidate(['added'], 0);
      expect(await instance().show('one')).toBeUndefined();
    });

    it('remember its invalidation when the cluster loses its data', async () => {
      const a = instance();
      await a.store.invalidate(['one'], 0);
      await keys.clear();
      expect(await a.show('one')).toBeUndefined();
      expect(await instance().show('one')).toBeUndefined();
    });
  });

  describe('when the cluster has lost its data', () => {
    /** The file of an instance that has invalidated /one, and has ended. */
    async function historyFile(): Promise<string> {
      const [a, path] = [instance(), join(folder.path, namespace, 'history.json')];
      await a.store.invalidate(['one'], 0);
      a.store.keepHistoryIn(path);
      await a.disconnect();
      await vi.waitFor(() => expect(existsSync(path)).toBe(true), POLL_TIMEOUT);
      await keys.clear();
      return path;
    }

    it('learn of invalidations from their folder, and tell an instance that knew less', async () => {
      const path = await historyFile();
      const other = instance();
      expect(await other.show('one')).toBe('built');
      const restarted = instance();
      restarted.store.keepHistoryIn(path);
      expect([await restarted.show('one'), await restarted.show('two')]).toEqual([undefined, 'built']);
      await vi.waitFor(async () => expect(await other.show('one')).toBeUndefined(), POLL_TIMEOUT);
    });

    it('learn of them from their folder in an outage too', async () => {
      const path = await historyFile();
      const a = instance();
      await a.disconnect();
      a.store.keepHistoryIn(path);
      expect([await a.show('one'), await a.show('two')]).toEqual([undefined, 'built']);
      await a.render('one', 'rendered');
      expect(await a.show('one')).toBe('rendered');
    });

    it.each(['', '/below'])('work with a damaged file, or a path that cannot be written: "%s"', async (rest) => {
      const [a, path] = [instance(), join(folder.path, `${namespace}.json`)];
      writeFileSync(path, '{"since":0,"rows":[["x"]]}');
      a.store.keepHistoryIn(path + rest);
      await a.store.invalidate(['one'], 0);
      expect([await a.show('one'), await a.show('two')]).toEqual([undefined, 'built']);
    });

    it('serve and share their valid copies, even if another instance went back to the build', async () => {
      const a = instance();
      const names = ['one', 'two', 'seen', 'ended'];
      for (const name of names) await a.render(name, 'rendered');
      await keys.clear();
      const b = instance();
      await b.show('two');
      await b.store.invalidate(['ended'], 0);
      for (const { show } of [a, b]) {
        expect(await Promise.all(names.map(show))).toEqual(['rendered', 'rendered', 'rendered', undefined]);
      }
    });
  });

  describe('in two regions', () => {
    let [eu, us] = [] as unknown as [TestRegion, TestRegion];
    let proxy: FaultProxy;
    const instanceIn = ({ url }: TestRegion) => instance(buildOf(), url);
    const settle = () => us.catchUp(eu, 'app');

    beforeAll(async () => {
      const words = ['--workers=1', '--region-log=4k'];
      [eu, us] = await Promise.all([TestRegion.start('e', ...words), TestRegion.start('u')]);
      proxy = await FaultProxy.open(eu.cluster.node('e').address);
      await Promise.all([
        eu.follow('us', us.url, '--local-sets=app'),
        us.follow('eu', urlThrough(proxy), '--prefix=app'),
      ]);
      return async () => {
        proxy[Symbol.dispose]();
        await Promise.all([eu, us].map((region) => region[Symbol.asyncDispose]()));
      };
    }, 120_000);

    it.each<[string, () => Promise<unknown>]>([
      ['an app', () => instanceIn(eu).store.invalidate(['one', 'ended'], 0)],
      ['another client', () => eu.cache.namespace(namespace).invalidateTags(['one', 'ended'])],
    ])('end only what %s has invalidated in the other, also in an outage', async (_, invalidate) => {
      const there = instanceIn(us);
      for (const name of ['seen', 'ended']) await there.render(name, 'before');
      await invalidate();
      await settle();
      const later = instanceIn(us);
      expect([await later.show('one'), await later.show('two')]).toEqual([undefined, 'built']);
      // A miss makes the instance read the journal.
      await there.show('ended');
      await there.disconnect();
      expect([await there.show('seen'), await there.show('ended')]).toEqual(['before', undefined]);
    });

    it('leave the pages and the journal of the other alone', async () => {
      const [here, there] = [instanceIn(eu), instanceIn(us)];
      await there.render('page', 'theirs');
      await here.render('page', 'ours');
      expect(await here.show('one')).toBe('built');
      await here.store.invalidate(['other'], 0);
      await settle();
      expect([await here.show('page'), await there.show('page')]).toEqual(['ours', 'theirs']);
      expect(await instanceIn(us).show('two')).toBe('built');
    });

    it('serve neither their copies nor the build after a gap', async () => {
      const there = instanceIn(us);
      await there.render('seen', 'before');
      proxy.cut();
      await instanceIn(eu).store.invalidate(['one', 'seen'], 0);
      await eu.overflowLog('app');
      proxy.mend();
      await us.hasGaps(1);
      expect([await there.show('seen'), await there.show('one')]).toEqual([undefined, undefined]);
      expect(await instanceIn(us).show('two')).toBeUndefined();
      await there.render('seen', 'after');
      expect(await there.show('seen')).toBe('after');
    });
  });

  it('take the time of a build from what it noted, not from the files of a copy', async () => {
    buildOf({}, Date.now() + 60_000);
    const server = join(folder.path, `build${count}/server`);
    noteTimeOfBuild(server);
    await instance().store.invalidate(['one'], 0);
    const copy = instance(Build.in(server));
    expect([await copy.show('one'), await copy.show('two')]).toEqual([undefined, 'built']);
  });

  describe('in an outage', () => {
    it('serve what they have followed or checked through more invalidations than the journal holds', async () => {
      const a = instance();
      for (const name of ['seen', 'ended']) await a.render(name, 'before');
      await a.store.invalidate(['ended', 'one'], 0);
      for (let round = 0; round < 10; round++) {
        const tags = Array.from({ length: 500 }, (_, index) => `tag${round}.${index}`);
        await a.store.invalidate(tags, 0);
      }
      expect(await a.show('two')).toBe('built');
      const later = instance();
      await later.show('seen');
      await Promise.all([a.disconnect(), later.disconnect()]);
      const shown = await Promise.all(['one', 'two', 'seen', 'ended'].map(a.show));
      expect(shown).toEqual([undefined, 'built', 'before', undefined]);
      expect([await later.show('seen'), await later.show('one')]).toEqual(['before', undefined]);
    });

    it('serve the pages of the build, those that they have seen and new ones', async () => {
      const [a, b] = [instance(), instance()];
      await a.render('seen', 'before');
      await b.show('seen');
      await b.disconnect();
      await b.render('new', 'meanwhile');
      expect(await Promise.all(['one', 'seen', 'new'].map(b.show))).toEqual(['built', 'before', 'meanwhile']);
    });

    it('serve nothing that they invalidate', async () => {
      const a = instance();
      for (const name of ['ended', 'aged']) await a.render(name, 'before');
      await a.disconnect();
      await a.store.invalidate(['one', 'ended'], 0);
      await a.store.invalidate(['aged'], 3_600_000);
      expect(await Promise.all(['one', 'ended', 'aged'].map(a.show))).toEqual([undefined, undefined, 'stale before']);
      await a.render('ended', 'after');
      expect(await a.show('ended')).toBe('after');
    });

    it.each<[string, () => Promise<unknown>]>([
      ['another instance', () => instance().store.invalidate(['one', 'seen'], 0)],
      ['a client without the journal', () => keys.invalidateTags(['one', 'seen'])],
    ])('serve nothing that %s invalidated before', async (_, invalidate) => {
      const b = instance();
      await b.render('seen', 'before');
      await invalidate();
      // This page makes the instance read the journal, as it does by itself four times a second.
      await b.show('two');
      await b.disconnect();
      expect([await b.show('one'), await b.show('seen')]).toEqual([undefined, undefined]);
    });
  });

  it.each([
    ['a chunk', { 'server/chunks/main.js': 'changed' }],
    ['a script', { 'server/app/page_client-reference-manifest.js': 'changed' }],
    ['the data of a page', { 'server/app/two.html': 'changed' }],
    ['a chunk, under an id that looks random', { 'server/chunks/main.js': 'changed', BUILD_ID: RANDOM_ID }],
  ])('keep apart two builds with one id that differ in %s', async (_, files: Record<string, string>) => {
    const id = files.BUILD_ID ?? 'shop';
    const [first, copy, second] = [{}, {}, files].map((some) => instance(buildOf({ ...some, BUILD_ID: id })));
    const [byId, byHash] = [`["f",[],["${id}"]]`, '["f",[],["hash"]]'];
    for (const key of [byId, byHash]) {
      await first?.functions.get(key, []);
      const entry = { tags: [], stale: 60, timestamp: now(), expire: 60, revalidate: 60 };
      await first?.functions.set(key, Promise.resolve({ ...entry, value: new Blob(['result']).stream() }));
    }
    await first?.render('page', 'first');
    expect([await copy?.show('page'), await second?.show('page')]).toEqual(['first', undefined]);
    expect(await copy?.functions.get(byId, [])).toBeDefined();
    expect(await second?.functions.get(byId, [])).toBeUndefined();
    expect(await second?.functions.get(byHash, [])).toBeDefined();
  });

  it('do not keep the page of a res.revalidate that an invalidation overtook', async () => {
    const [a, b] = [instance(), instance()];
    const headers = { 'x-prerender-revalidate': 'secret' };
    await a.render('page', 'kept', { headers });
    expect(await b.show('page')).toBe('kept');
    await a.render('page', 'overtaken', { headers, meanwhile: () => b.store.invalidate(['page'], 0) });
    expect(await b.show('page')).toBeUndefined();
  });

  it.each([3_600, 0xffff_fffe])('let Next serve a stale fetch of %d s after a revalidatePath', async (revalidate) => {
    const require = createRequire(import.meta.url);
    require('next/dist/server/node-environment-baseline');
    const { IncrementalCache } = require('next/dist/server/lib/incremental-cache');
    const { tagsManifest } = require('next/dist/server/lib/incremental-cache/tags-manifest.external');
    const a = instance();
    const prerenderManifest = { routes: {}, dynamicRoutes: {}, notFoundRoutes: [] };
    const request = () =>
      Object.assign(new IncrementalCache({ requestHeaders: {}, previewProps: {}, prerenderManifest }), {
        cacheHandler: a.request(),
        isOnDemandRevalidate: false,
      });
    const contextOf = (path: string) => ({ kind: 'FETCH', revalidate, tags: ['menu'], softTags: [`_N_T_${path}`] });
    tagsManifest.set('_N_T_/home', { expired: now() });
    await a.store.invalidate(['_N_T_/home'], 0);
    const loading = request();
    await loading.get('menu', contextOf('/home'));
    await loading.set('menu', { kind: 'FETCH', data: {}, revalidate }, { fetchCache: true, tags: ['menu'] });
    await a.store.invalidate(['menu'], 3_600_000);
    for (const path of ['/home', '/unvisited']) {
      expect(await request().get('menu', contextOf(path))).toMatchObject({ isStale: true });
    }
  });
});
