/**
 * An app's tests of the packaged client, for any test runner. Fake timers are installed before this file is loaded.
 * fake-timers.test.ts names the nodes in HENGE_SCENARIO, and restarts one when every runner has asked for it.
 */
const assert = require('node:assert');
const { randomBytes } = require('node:crypto');
const { Henge } = require('../../../dist-client/index.cjs');
const { KeyvHenge } = require('../../../dist-client/keyv.cjs');
const { HengeSessionStore } = require('../../../dist-client/session.cjs');
const { fakeHenge } = require('../../../dist-client/testing.cjs');

const { name, seeds, secure, deadSeeds } = JSON.parse(process.env.HENGE_SCENARIO);
const LONG_TIMEOUT = { deadlineMs: 20_000, connectDeadlineMs: 20_000 };
const HOUR_MS = 3_600_000;

const connect = (options) => Henge.connect({ seeds, ...LONG_TIMEOUT, ...options });
const keyOf = (word) => `${name}:${word}`;
const eventOf = (cache, event) => new Promise((resolve) => cache.on(event, resolve));

/** Resolves when the loader of the key runs. It then awaits `work()`. */
function beginLoad(cache, key, work, options) {
  return new Promise((resolve) => {
    const loader = async () => {
      resolve({ ended: () => loaded });
      await work();
      return 'loaded';
    };
    const loaded = cache.getOrSet(key, loader, options);
  });
}

/** `timers`: fake(), real(), advance(ms), runAll(), and `fakesDate`. */
module.exports = (test, timers) => {
  test('serves calls, tags, large and compressed values, and watches', async () => {
    const cache = await connect({ largeValues: true, compression: 'deflate' });
    const watch = cache.watch(keyOf('watched'))[Symbol.asyncIterator]();
    await watch.next();
    await cache.set(keyOf('watched'), 1, { tags: [keyOf('tag')] });
    while ((await watch.next()).value.kind === 'gap');
    await watch.return();
    await cache.invalidateTags([keyOf('tag')]);
    assert.equal(await cache.get(keyOf('watched')), undefined);
    const text = randomBytes(1_200_000).toString('hex');
    await cache.set(keyOf('large'), text);
    assert.ok((await cache.get(keyOf('large'))) === text);
    const last = cache.delete(keyOf('large'));
    await cache.close();
    assert.equal(await last, true);
  });

  test('connects with TLS', async () => {
    const cache = await connect(secure);
    assert.equal(await cache.increment(keyOf('count')), 1);
    await cache.close();
  });

  test("waits for another client's loader", async () => {
    const [one, other] = await Promise.all([connect(), connect()]);
    let finish;
    const load = await beginLoad(one, keyOf('shared'), () => new Promise((resolve) => (finish = resolve)));
    const waited = other.getOrSet(keyOf('shared'), () => 'again');
    for (let calls = 0; calls < 5; calls++) await other.has(keyOf('shared'));
    finish();
    assert.equal(`${await load.ended()} ${await waited}`, 'loaded loaded');
    await Promise.all([one.close(), other.close()]);
  });

  test('keeps deadlines', async () => {
    await assert.rejects(connect({ seeds: deadSeeds, connectDeadlineMs: 50 }), { code: 'UNREACHABLE' });
    const dead = new Henge({ seeds: deadSeeds, deadlineMs: 50 });
    await assert.rejects(dead.get('key'), { name: 'HengeError' });
    const cache = await connect();
    const hung = cache.getOrSet(keyOf('hung'), () => new Promise(() => {}), { loadDeadlineMs: 50 });
    await assert.rejects(hung, { code: 'LOAD_DEADLINE' });
    await Promise.all([dead.close(), cache.close()]);
  });

  test('fails no healthy call when the test moves time', async () => {
    const connecting = connect({ near: { prefixes: [keyOf('near')] } });
    timers.advance(HOUR_MS);
    const cache = await connecting;
    const call = cache.increment(keyOf('moved'));
    timers.advance(HOUR_MS);
    timers.runAll();
    assert.equal(await call, 1);
    for (const client of [cache, fakeHenge()]) {
      const load = await beginLoad(client, keyOf('slow'), () => new Promise((resolve) => setTimeout(resolve, 100)));
      timers.runAll();
      assert.equal(await load.ended(), 'loaded');
      await client.close();
    }
  });

  test("ends a hung loader, and makes values stale, by the test's time", async () => {
    for (const cache of [await connect(), fakeHenge()]) {
      const load = await beginLoad(cache, keyOf('late'), () => new Promise(() => {}), { loadDeadlineMs: HOUR_MS });
      timers.advance(HOUR_MS);
      await assert.rejects(load.ended(), { code: 'LOAD_DEADLINE' });
      await cache.getOrSet(keyOf('aging'), () => 'old', { ttl: '10m', staleIfError: '1d' });
      timers.advance(HOUR_MS);
      assert.equal(await cache.get(keyOf('aging')), timers.fakesDate ? undefined : 'old');
      await cache.close();
    }
  });

  test('goes on while fake timers are switched off and on', async () => {
    timers.real();
    const cache = await connect();
    for (let count = 1; count <= 5; count++) {
      const call = cache.increment(keyOf('switched'));
      if (count % 2 === 1) timers.fake();
      else timers.real();
      assert.equal(await call, count);
    }
    await cache.close();
  });

  test('serves adapters', async () => {
    const keyv = new KeyvHenge({ seeds, ...LONG_TIMEOUT });
    await keyv.set(keyOf('keyv'), 'value');
    assert.equal(await keyv.get(keyOf('keyv')), 'value');
    await keyv.disconnect();
    const store = new HengeSessionStore({ seeds, ...LONG_TIMEOUT });
    await new Promise((resolve) => store.set(name, { cookie: {}, user: 'ada' }, resolve));
    const session = await new Promise((resolve) => store.get(name, (_, found) => resolve(found)));
    assert.equal(session.user, 'ada');
    await store.close();
  });

  test('connects again after a restart of the node, and lets the process end without close()', async () => {
    const cache = await connect();
    const back = eventOf(cache, 'down').then(() => eventOf(cache, 'up'));
    // An open watch keeps the process alive.
    const watch = cache.watch(keyOf('none'))[Symbol.asyncIterator]();
    const watching = (async () => {
      while (!(await watch.next()).done);
    })();
    await cache.set(keyOf('restart'), true).catch(() => undefined);
    await back;
    await watch.return();
    await watching;
    assert.equal(await cache.increment(keyOf('restarted')), 1);
  });
};
