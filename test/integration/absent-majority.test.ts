/** What calls do while a majority of their key's copies is away, and when it has returned or is lost. */
// @module-tag slow
import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import { Cluster } from '../../rig/cluster.js';
import { henge } from '../../rig/command.js';
import { HengeSessionStore } from '../../src/adapters/session/index.js';
import { Henge, type HengeError, type Version } from '../../src/index.js';

const IDS = Array.from({ length: 120 }, (_, id) => id);
const BRIEFLY = { deadlineMs: 1_000 };

const each = <T>(call: (id: number) => Promise<T>, ids = IDS) =>
  Promise.all(ids.map((id) => call(id).catch((error: HengeError) => error)));

async function start(rf: number, names = 'abcd') {
  const cluster = await new Cluster({ hasArenas: true, words: [`--rf=${rf}`, '--max-value=64kb'] }).bootstrap(names);
  const cache = await Henge.connect({
    seeds: cluster.seeds,
    ack: 'quorum',
    read: 'quorum',
    deadlineMs: 30_000,
    largeValues: true,
  });
  await cluster.isInSync();
  await Promise.all(IDS.map((id) => cache.increment(`{${id}}:count`, 100, { ack: 'all' })));
  const { stdout } = await henge(['where', ...IDS.map((id) => `{${id}}`), '--json', `--seeds=${cluster.seeds}`]);
  const places: { replicas: string[]; node: string }[] = JSON.parse(stdout);
  const holders = (id: number) => [places[id]?.node, ...(places[id]?.replicas ?? [])];
  // A leader that stays has all writes.
  const ledByOne = IDS.filter((id) => ['c', 'd'].includes(places[id]?.node ?? ''));
  const onBoth = ledByOne.filter((id) => holders(id).includes('c') && holders(id).includes('d'));
  expect(onBoth.length).toBeGreaterThan(0);
  return {
    cluster,
    cache,
    onBoth,
    /** Resolves when every slot takes plain writes again. */
    async loseTwo(how: 'killed' | 'paused') {
      const nodes = [cluster.node('c'), cluster.node('d')];
      await Promise.all(nodes.map((node) => node.freeze()));
      if (how === 'killed') await Promise.all(nodes.map((node) => node.kill()));
      await expect.poll(() => each((id) => cache.set(`{${id}}:plain`, 5, BRIEFLY))).toEqual(IDS.map(() => undefined));
    },
    async [Symbol.asyncDispose]() {
      await cache.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

it.for([
  { rf: 2, how: 'killed' },
  { rf: 2, how: 'paused' },
  { rf: 3, how: 'killed' },
] as const)('counters wait for two $how nodes of rf $rf, and go on when one is back', async ({ rf, how }) => {
  await using scene = await start(rf);
  const { cluster, cache, onBoth } = scene;
  await scene.loseTwo(how);

  for (const error of await each((id) => cache.get(`{${id}}:count`, BRIEFLY), onBoth))
    expect(error).toBeInstanceOf(Error);
  const counting = each((id) => cache.increment(`{${id}}:count`));
  expect(await each((id) => cache.increment(`{${id}}:plain`))).toEqual(IDS.map(() => 6));
  await (how === 'killed' ? cluster.node('d').start() : cluster.node('d').signalAll('SIGCONT'));

  expect(await counting).toEqual(IDS.map(() => 101));
  const events = [...'abd'].flatMap((name) => cluster.node(name).log.map(({ event }) => event));
  expect(events).not.toContain('writes-lost');
});

it('locks wait for absent copies until these are removed, and tags and large sets do not', {
  tags: ['smoke'],
}, async () => {
  await using scene = await start(2);
  const { cluster, cache, onBoth } = scene;
  const take = (id: number) => cache.set(`{${id}}:claim`, 'mine', { ifAbsent: true, ...BRIEFLY });
  await using holder = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 30_000 });
  await using rival = await Henge.connect({ seeds: cluster.seeds });
  await Promise.all(IDS.slice(0, 40).map((id) => holder.lock(`job:${id}`, { ttl: '10m' })));
  await scene.loseTwo('killed');

  const tries = [each(take, onBoth), each((id) => rival.lock(`job:${id}`, { wait: 0 }), IDS.slice(0, 40))];
  for (const outcome of (await Promise.all(tries)).flat()) expect(outcome).toBeInstanceOf(Error);
  expect(await each((id) => rival.lockHolder(`job:${id}`), IDS.slice(0, 40))).not.toContain(undefined);
  await Promise.all(IDS.map((id) => cache.set(`page:${id}`, id, { tags: [`tag:${id}`] })));
  expect(await each((id) => cache.get(`page:${id}`))).toEqual(IDS);
  const [large, key] = [randomBytes(300_000), `{${onBoth[0]}}:large`];
  await cache.set(key, large);
  expect(large.equals((await cache.get(key)) as Buffer)).toBe(true);
  await expect(cache.delete(`{${onBoth[0]}}:other`)).resolves.toBe(false);
  await expect.poll(() => cache.get(`{${onBoth[0]}}:count`, BRIEFLY).catch(String)).toContain('that have it are away');

  expect(await henge(['remove', 'c', 'd', `--seeds=${cluster.node('a').address}`])).toMatchObject({ status: 0 });
  expect(await each((id) => cache.increment(`{${id}}:count`))).toEqual(
    IDS.map((id) => (onBoth.includes(id) ? 1 : 101)),
  );
  await cluster.node('a').event('writes-lost');
});

it('a miss while copies are away deletes nothing of a large value', async () => {
  await using scene = await start(2);
  const { cluster, cache } = scene;
  const large = randomBytes(150_000);
  await using other = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 30_000, largeValues: true });
  const misses: readonly ((key: string) => Promise<unknown>)[] = [
    (key) => other.get(key),
    (key) => other.has(key),
    async (key) => new Response(await other.getStream(key)).arrayBuffer(),
    (key) => other.set(key, 'other', { ifVersion: '0'.repeat(28) as Version }),
  ];
  const ids = IDS.slice(0, 48);
  await each((id) => other.set(`large:${id}`, large, { ack: 'all' }), ids);
  await scene.loseTwo('killed');

  expect(await each(async (id) => misses[id % misses.length]?.(`large:${id}`), ids)).toContain(false);
  await Promise.all([cluster.node('c').start(), cluster.node('d').start()]);

  const isWhole = async (id: number) => large.equals((await cache.get<Buffer>(`large:${id}`)) ?? Buffer.alloc(0));
  expect(await each(isWhole, ids)).toEqual(ids.map(() => true));
});

it('loaders and counters at `one` do not replace the values of two paused nodes, and plain sets do', async () => {
  await using scene = await start(2);
  const { cluster, cache, onBoth } = scene;
  const large = randomBytes(150_000);
  for (const kind of ['failed', 'loaded', 'large'])
    await each((id) => cache.set(`{${id}}:${kind}`, 'kept', { protect: true, ttl: '1h' }), onBoth);
  await scene.loseTwo('paused');

  const all = <T>(value: T): T[] => onBoth.map(() => value);
  const load = (kind: string, loader: () => string) =>
    each((id) => cache.getOrSet(`{${id}}:${kind}`, loader, { read: 'primary', ttl: '1h' }), onBoth);
  const fail = (): string => {
    throw new Error('the database is down too');
  };
  expect(await load('failed', fail)).toEqual(all(expect.any(Error)));
  expect(await load('loaded', () => 'first')).toEqual(all('first'));
  expect(await load('loaded', () => 'second')).toEqual(all('first'));
  for (const count of [1, 2])
    expect(await each((id) => cache.increment(`{${id}}:count`, 1, { ack: 'one' }), onBoth)).toEqual(all(count));
  await each((id) => cache.set(`{${id}}:large`, large, { ack: 'one' }), onBoth);
  for (const name of 'cd') await cluster.node(name).signalAll('SIGCONT');

  const read = (kind: string) => each((id) => cache.get(`{${id}}:${kind}`), onBoth);
  expect([await read('failed'), await read('loaded'), await read('count')]).toEqual([
    all('kept'),
    all('kept'),
    all(100),
  ]);
  expect((await read('large')).map((value) => value instanceof Buffer && large.equals(value))).toEqual(all(true));
});

it('renewals and saves on a node that missed logouts and starts first do not undo them', async () => {
  await using cluster = await new Cluster({ hasArenas: true, words: ['--rf=3', '--suspect-after=1m'] }).bootstrap(
    'abc',
  );
  await using cache = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 30_000 });
  await cluster.isInSync();
  const store = new HengeSessionStore(cache);
  const cookieFor = (ms: number) => ({ originalMaxAge: ms, expires: new Date(Date.now() + ms) });
  await each((id) => store.set(`${id}`, { user: 'ada', cookie: cookieFor(600_000) }));
  await each((id) => cache.touch(`session:${id}`, 600_000, { ack: 'all' }));
  await cluster.node('c').freeze();
  // All nodes die before c is declared away, so it cannot know what it has missed.
  const loggedOut: number[] = [];
  const early = new HengeSessionStore(cache, { deadlineMs: 1_000 });
  await each((id) => early.destroy(`${id}`, () => {}).then(() => loggedOut.push(id)));
  await cluster.kill();
  expect(loggedOut.length).toBeGreaterThan(0);

  await cluster.node('c').start();
  await expect.poll(() => each((id) => cache.set(`plain:${id}`, 5, BRIEFLY))).toEqual(IDS.map(() => undefined));
  const alone = new HengeSessionStore(cache);
  const visit = async (id: number): Promise<boolean> => {
    const session = await alone.get(`${id}`);
    if (session === null) return false;
    Object.assign(session, { cookie: cookieFor(900_000) });
    await (id % 2 === 0 ? alone.touch(`${id}`, session) : alone.set(`${id}`, session));
    return true;
  };
  expect(await each(visit, loggedOut)).toContain(true);
  await Promise.all([cluster.node('a').start(), cluster.node('b').start()]);
  await cluster.isInSync();

  expect(await each((id) => store.get(`${id}`), loggedOut)).toEqual(loggedOut.map(() => null));
});
