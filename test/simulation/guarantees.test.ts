/**
 * The figures and error codes of docs/concepts/guarantees.md, with real nodes and clients in virtual time. The seeded
 * runs judge only whether a call may fail or a write may be lost. These stories say when, and with which error.
 */
// @module-tag slow
import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { HengeSessionStore } from '../../src/adapters/session/index.js';
import type { Henge, HengeError } from '../../src/client/index.js';
import { replaceEnvironment } from './order/environment.js';
import { DEADLINE_MS, KEYS, LONG_TIMEOUT, Story } from './story.js';
import { keyInSlot } from './world/keys.js';
import type { SimNode } from './world/node.js';
import type { WorldOptions } from './world/parts.js';
import { RedisConnection, type Reply } from './world/redis-connection.js';

const readPage = (path: string): string => readFileSync(new URL(`../../docs/${path}`, import.meta.url), 'utf8');
const GUARANTEES = readPage('concepts/guarantees.md');
const DEPLOYMENT = readPage('operating/deployment.md');

/** The times in the page's row that begins with these words. */
function timesOf(page: string, row: string): number[] {
  const line = page.split('\n').find((text) => text.startsWith(`| ${row}`)) ?? '';
  return Array.from(line.matchAll(/(\d+) s \|/g), ([, seconds]) => 1_000 * Number(seconds));
}

const [KEY = ''] = KEYS;
const all = (value: unknown): unknown[] => KEYS.map(() => value);

// The simulated registry is the same for all three. registry.test.ts holds the real ones to its contract.
describe.for(['folder', 'etcd', "Kubernetes' API"])('with the lease of %s, writes resume in the stated time', (row) => {
  const [ttlMs = 0, killedMs, silentMs, latestMs, fencedMs] = timesOf(GUARANTEES, row);

  it.for([
    { fate: 'killed', onPartition: 'serve', msMax: killedMs },
    { fate: 'silent', onPartition: 'serve', msMax: silentMs },
    { fate: 'silent and not suspected', onPartition: 'serve', msMax: latestMs },
    { fate: 'silent', onPartition: 'fence', msMax: fencedMs },
    { fate: 'killed', onPartition: 'fence', msMax: fencedMs },
  ] as const)('after any node is $fate, with $onPartition', async ({ fate, onPartition, msMax }) => {
    const suspectAfterMs = fate === 'silent and not suspected' ? Infinity : 300;
    for (const victim of [0, 1, 2]) {
      using story = await Story.begin({ ttlMs, onPartition, suspectAfterMs }, row.length + victim);
      const node = story.world.nodes[victim] as SimNode;
      // A repeat could not tell the first values from later writes, if they were of the same moment.
      await story.wait(500);
      if (fate === 'killed') node.crash(true);
      else node.pause();
      const { result, tookMs } = await story.call(async (cache) => {
        await Promise.all(KEYS.map((key) => cache.set(key, 'new', { ack: 'quorum', ...LONG_TIMEOUT })));
        return cache.failoverMs;
      });
      expect(result).toBe(onPartition === 'fence' ? fencedMs : latestMs);
      // The page says "about" of the time to suspect a node.
      expect(tookMs).toBeLessThanOrEqual((msMax ?? 0) * (fate === 'silent' && onPartition === 'serve' ? 1.2 : 1));
    }
  });
});

describe.for<[string, (cache: Henge) => Promise<unknown>]>([
  ['a write at one', (cache) => cache.set(KEY, 'new')],
  ['a write at quorum', (cache) => cache.set(KEY, 'new', { ack: 'quorum' })],
  ['a read at quorum', (cache) => cache.get(KEY, { read: 'quorum' })],
])('while no failover comes, %s', ([call, request]) => {
  async function expectFailure(story: Story, code: string, maybeApplied: boolean): Promise<void> {
    const { result, tookMs } = await story.call(request);
    expect(result).toMatchObject({ code, maybeApplied });
    expect(Math.abs(tookMs - DEADLINE_MS)).toBeLessThan(100);
  }

  it('waits for a killed leader until its deadline, and does not run', async () => {
    using story = await Story.withoutRegistry();
    story.copiesOf(0)[0]?.crash(true);
    await story.wait(10);
    await expectFailure(story, 'UNREACHABLE', false);
  });

  it('is sent to a silent leader only until the client notices', async () => {
    using story = await Story.withoutRegistry();
    story.copiesOf(0)[0]?.pause();
    await expectFailure(story, 'DEADLINE', call.includes('write'));
    await expectFailure(story, 'UNREACHABLE', false);
  });

  it('needs the second of two copies', async () => {
    using story = await Story.withoutRegistry();
    story.copiesOf(0)[1]?.crash(true);
    await story.wait(10);
    await expectFailure(story, call.includes('quorum') ? 'NOT_ENOUGH_REPLICAS' : 'NOT_READY', false);
  });
});

it.for([
  ['all', 'new'],
  ['quorum', 'old'],
] as const)('two of three copies die after a write at %s, and leave the %s value', async ([ack, kept]) => {
  using story = await Story.begin({ rf: 3 });
  const [leader, quick, slow] = story.copiesOf(0) as [SimNode, SimNode, SimNode];
  const { network, schedule } = story.world;
  network.cut(leader.name, slow.name);
  const mending = schedule.after(300, () => network.mendAll());
  expect((await story.call((cache) => cache.set(KEY, 'new', { ack }))).result).not.toBeInstanceOf(Error);
  // Bytes that wait on the link would outlive their sender.
  mending.isCancelled = true;
  for (const node of [leader, quick]) node.crash(true);
  await story.wait(10_000);
  expect((await story.call((cache) => cache.get(KEY))).result).toBe(kept);
});

it('getOrSet at quorum waits for absent copies until its deadline, runs its loader, and stores nothing', async () => {
  using story = await Story.begin({ nodes: 5 });
  const copies = story.copiesOf(0);
  for (const node of copies) node.crash(false);
  await story.wait(5_000);
  const { result, tookMs } = await story.call((cache) => cache.getOrSet(KEY, () => 'loaded', { read: 'quorum' }));
  expect(result).toBe('loaded');
  expect(Math.abs(tookMs - DEADLINE_MS)).toBeLessThan(100);
  await story.wait(3_000);
  expect((await story.call((cache) => cache.get(KEY))).result).toBeUndefined();
  const taken = await story.call((cache) => cache.take(KEY, { ack: 'quorum' }));
  expect(taken.result).toMatchObject({ code: 'NOT_ENOUGH_REPLICAS', maybeApplied: false });

  copies[1]?.start();
  await story.wait(5_000);
  expect((await story.call((cache) => cache.get(KEY, { read: 'quorum' }))).result).toBe('old');
});

describe('while a majority of the copies is away', () => {
  async function begin(options: Partial<WorldOptions> = {}): Promise<Story> {
    const story = await Story.begin({ nodes: 5, ...options });
    for (const node of story.copiesOf(0)) node.crash(false);
    await story.wait(10_000);
    return story;
  }

  it.for(['quorum', 'all'] as const)('each write at %s that needs the old value waits, and fails', async (ack) => {
    using story = await begin();
    const requests: ((cache: Henge) => Promise<unknown>)[] = [
      (cache) => cache.increment(KEY, 1, { ack }),
      (cache) => cache.append(KEY, '+', { ack }),
      (cache) => cache.touch(KEY, 60_000, { ack }),
      (cache) => cache.take(KEY, { ack }),
      (cache) => cache.set(KEY, 'new', { ack, ifAbsent: true }),
      // Its late delete ends the wait.
      (cache) => cache.set(KEY, 'new', { ack, keepTtl: true }),
    ];
    for (const request of requests) {
      const { result, tookMs } = await story.call(request);
      expect(result, String(request)).toMatchObject({ code: 'NOT_ENOUGH_REPLICAS', maybeApplied: false });
      expect(Math.abs(tookMs - DEADLINE_MS)).toBeLessThan(100);
    }
  });

  it.for<[string, (cache: Henge) => Promise<unknown>, unknown]>([
    ['set', (cache) => cache.set(KEY, 'new', { ack: 'quorum' }), 'new'],
    ['delete', (cache) => cache.delete(KEY, { ack: 'quorum' }), undefined],
    ['clear', (cache) => cache.clear(), undefined],
  ])('a %s ends the wait of a read at quorum, and holds when the copies return', async ([, request, value]) => {
    using story = await begin();
    const read = async () => (await story.call((cache) => cache.get(KEY, { read: 'quorum' }))).result;
    expect(await read()).toMatchObject({ code: 'NOT_ENOUGH_REPLICAS' });
    expect((await story.call(request)).result).not.toBeInstanceOf(Error);
    expect(await read()).toBe(value);
    for (const node of story.copiesOf(0)) node.start();
    await story.wait(10_000);
    expect(await read()).toBe(value);
  });

  it('the whole slot waits with fence', async () => {
    using story = await begin({ onPartition: 'fence' });
    expect((await story.call((cache) => cache.get(KEY))).result).toMatchObject({ code: 'NOT_READY' });
    expect((await story.call((cache) => cache.set(KEY, 'new'))).result).toMatchObject({ code: 'NOT_READY' });
  });
});

it.for(['serve', 'fence'] as const)('with %s, an isolated leader refuses every call', async (onPartition) => {
  using story = await Story.begin({ onPartition });
  const { network, nodes, registry } = story.world;
  const [leader] = story.copiesOf(0) as [SimNode];
  registry.faults.unreachable.add(leader.name);
  for (const { name } of nodes.filter((node) => node !== leader)) {
    for (const isolated of [leader.name, 'app']) {
      network.cut(isolated, name);
      network.cut(name, isolated);
    }
  }
  const [weak, strict] = ['NOT_READY', 'NOT_ENOUGH_REPLICAS'].map((code) => ({ code, maybeApplied: false }));
  for (const ms of [1_000, 30_000]) {
    await story.wait(ms);
    for (const read of ['primary', 'nearest', 'quorum'] as const) {
      const { result } = await story.call((cache) => cache.get(KEY, { read }));
      expect(result, read).toMatchObject({ ...(read === 'quorum' ? strict : weak) });
    }
    for (const ack of ['one', 'quorum', 'all'] as const) {
      // A read behind a failed set of its own key would be a miss at once.
      const { result } = await story.call((cache) => cache.set(`${KEY}:${ms}:${ack}`, 'new', { ack }));
      expect(result, ack).toMatchObject({ ...(ack === 'one' ? weak : strict) });
    }
  }
});

it.for(['return', 'are removed'])('when most nodes fall silent, the rest waits until they %s', async (end) => {
  using story = await Story.begin({ rf: 3 });
  const silent = story.copiesOf(0).slice(1);
  for (const node of silent) node.pause();
  await story.wait(20_000);
  expect((await story.call((cache) => cache.get(KEY))).result).toMatchObject({ code: 'NOT_READY' });
  for (const node of silent) {
    if (end === 'return') node.resume();
    else story.world.membership.remove(node);
  }
  await story.wait(10_000);
  expect((await story.call((cache) => cache.get(KEY))).result).toBe('old');
});

it('the report of a loss does not name the survivor, although that has stood in for a lost node', async () => {
  using story = await Story.begin();
  const { membership, nodes, options } = story.world;
  const [survivor, ...lost] = nodes as [SimNode, SimNode, SimNode];
  using log = vi.spyOn(survivor, 'log');
  lost[1].stop(false, () => lost[1].start());
  await story.wait(2 * options.dropDelayMs);
  for (const node of lost) node.pause();
  // Without their leases nothing shows that the cluster was whole after the restart.
  await story.wait(2 * options.ttlMs);
  for (const node of lost) membership.remove(node);
  await story.wait(10_000);
  const reports = log.mock.calls.filter(([event]) => event === 'worker.writes-lost');
  expect(new Set(reports.flatMap(([, details]) => details?.nodeNumbers))).toEqual(new Set([2, 3]));
});

it.for(['one', 'quorum'] as const)('writes at %s that meet a broken link run once, in order', async (ack) => {
  using story = await Story.begin();
  const [one, other] = story.copiesOf(0) as [SimNode, SimNode];
  // A repeat could not tell the first values from later writes, if they were of the same moment.
  await story.wait(500);
  story.world.network.cut(one.name, other.name);
  story.world.network.cut(other.name, one.name);
  const options = { ack, deadlineMs: 8_000 };
  const { result } = await story.call((cache) => {
    const writes = KEYS.flatMap((key) => [cache.set(key, 'new', options), cache.append(key, '!', options)]);
    return Promise.all(writes.map((write) => write.then(() => 'done').catch(({ code }: HengeError) => code)));
  });
  expect(new Set(result as string[])).toEqual(new Set(['done']));
  expect(await story.getAll()).toEqual(all('new!'));
});

it('an outage of the registry stops nothing', async () => {
  using story = await Story.withoutRegistry();
  await story.wait(30_000);
  await story.setAll('new');
  expect(await story.getAll()).toEqual(all('new'));
});

it('with three copies, a write at quorum does not wait for a silent replica, and one at all does', async () => {
  using story = await Story.withoutRegistry({ rf: 3 });
  story.copiesOf(0)[1]?.pause();
  const quorum = await story.call((cache) => cache.set(KEY, 'new', { ack: 'quorum' }));
  expect(quorum.result).not.toBeInstanceOf(Error);
  expect(quorum.tookMs).toBeLessThan(50);
  const { result } = await story.call((cache) => cache.set(KEY, 'newer', { ack: 'all' }));
  expect(result).toMatchObject({ code: 'DEADLINE', maybeApplied: true });
});

it.for([0, 1, 2])('calls wait for less than 0.2 s while node %i stops gracefully', async (victim) => {
  using story = await Story.begin();
  let hasStopped = false;
  story.world.nodes[victim]?.stop(false, () => {
    hasStopped = true;
  });
  const endMs = story.world.schedule.nowMs + 3_000;
  while (story.world.schedule.nowMs < endMs) {
    const { result, tookMs } = await story.call((cache) => Promise.all(KEYS.map((key) => cache.set(key, 'new'))));
    expect(result).not.toBeInstanceOf(Error);
    expect(tookMs).toBeLessThan(200);
    await story.wait(20);
  }
  expect(hasStopped).toBe(true);
});

it.for([
  { ack: 'all', rf: 3 },
  { ack: 'quorum', rf: 4 },
  { ack: 'one', rf: 4 },
] as const)('a write at $ack of $rf copies fails as soon as the next leader has taken over', async ({ ack, rf }) => {
  using story = await Story.begin({ nodes: rf + 1, rf });
  const { world } = story;
  const { network, schedule, registry } = world;
  const [leader, next] = story.copiesOf(0) as [SimNode, SimNode];
  // The leader is the last to learn of the change, and its write reaches replicas that follow the next one. They
  // hear from the node without a copy that the leader has given way.
  registry.faults.lateMs.set(leader.name, 50);
  leader.stop(false, () => {});
  await schedule.runUntil(schedule.nowMs + 1_000, () => world.layout.presentIn(0)[0] === next.member.number);
  for (const { name } of story.copiesOf(0)) network.direction(leader.name, name).cloggedUntilMs = schedule.nowMs + 400;
  const { result } = await story.call((cache) => cache.set(KEY, 'new', { ack }));
  const failedAtMs = schedule.nowMs;
  expect(result).toMatchObject({ code: 'NOT_ENOUGH_REPLICAS', maybeApplied: true });
  await story.wait(1_000);
  const takenOver = world.notes.findLast((note) => note.includes(`${next.name} worker.taken-over`)) ?? '';
  expect(Math.abs(failedAtMs - Number.parseFloat(takenOver))).toBeLessThan(100);
});

describe.for([100, 300])('a slow node with a round trip of %i ms fails no call whose deadline has', (roundTripMs) => {
  /** Makes calls of each kind on all slots for a while. Each has its own key, so that none waits for another. */
  async function failuresOf(story: Story, roundTrips: number): Promise<unknown> {
    const deadlineMs = roundTrips * roundTripMs;
    const { result } = await story.call(async (cache) => {
      const failures = new Set<string>();
      const calls: Promise<unknown>[] = [];
      for (let turn = 0; turn < 24; turn++) {
        const made = KEYS.flatMap((_, slot) => [
          cache.set(keyInSlot(`one-${turn}`, slot), 1, { deadlineMs }),
          cache.set(keyInSlot(`quorum-${turn}`, slot), 1, { ack: 'quorum', deadlineMs }),
          cache.get(keyInSlot(`read-${turn}`, slot), { read: 'quorum', deadlineMs }),
        ]);
        calls.push(...made.map((call) => call.catch(({ code }: HengeError) => failures.add(code))));
        await new Promise((resolve) => setTimeout(resolve, roundTripMs / 3));
      }
      await Promise.all(calls);
      return [...failures];
    });
    return result;
  }

  async function begin(): Promise<Story> {
    const story = await Story.begin();
    const { network, registry } = story.world;
    const [, { name }] = story.copiesOf(0) as [SimNode, SimNode];
    for (const way of ['in', 'out'] as const) network.gate(name, way).delayMs = roundTripMs / 2;
    registry.faults.lateMs.set(name, roundTripMs / 2);
    return story;
  }

  it('three of them', async () => {
    using story = await begin();
    expect(await failuresOf(story, 3)).toEqual([]);
  });

  it('seven of them, while it takes over from a node that stops', async () => {
    using story = await begin();
    const [leader, slow] = story.copiesOf(0) as [SimNode, SimNode];
    leader.stop(false, () => {});
    expect(await failuresOf(story, 7)).toEqual([]);
    expect(story.world.layout.presentIn(0)[0]).toBe(slow.member.number);
  });
});

it('a read waits for an earlier upload for half its deadline', async () => {
  using story = await Story.withoutRegistry({ statesValueLimit: true });
  onTestFinished(replaceEnvironment(story.world.random.fork()));
  story.connect({ largeValues: true });
  await story.getAll();
  // Some chunks belong to this node, so the upload cannot end.
  story.world.nodes.find((node) => !story.copiesOf(0).includes(node))?.pause();
  const { result, tookMs } = await story.call((cache) => {
    return Promise.race([cache.set(KEY, Buffer.alloc(30_000), LONG_TIMEOUT), cache.get(KEY)]);
  });
  expect(result).toBe('old');
  expect(Math.abs(tookMs - DEADLINE_MS / 2)).toBeLessThan(50);
});

it('failoverMs is at least 5 s with a shorter lease', async () => {
  using story = await Story.begin({ ttlMs: 2_000 });
  expect((await story.call(async (cache) => cache.failoverMs)).result).toBe(5_000);
});

describe('without replicas, the slots of a dead node', () => {
  it('are led empty with serve, and get its items back beside the newer ones', async () => {
    using story = await Story.begin({ rf: 1 });
    const [node] = story.copiesOf(0) as [SimNode];
    const isLost = (slot: number): boolean => story.copiesOf(slot)[0] === node;
    const remaining = KEYS.map((_, slot) => (isLost(slot) ? undefined : 'old'));
    expect(KEYS.filter((_, slot) => isLost(slot)).length).toBeGreaterThan(1);
    node.crash(false);
    await story.wait(5_000);
    expect(await story.getAll()).toEqual(remaining);
    await story.call((cache) => cache.set(KEY, 'new'));

    node.start();
    await story.wait(5_000);
    expect(await story.getAll()).toEqual(all('old').with(0, 'new'));
  });

  it('wait for it with fence', async () => {
    using story = await Story.begin({ rf: 1, onPartition: 'fence' });
    const [node] = story.copiesOf(0) as [SimNode];
    node.crash(false);
    await story.wait(20_000);
    expect((await story.call((cache) => cache.get(KEY))).result).toMatchObject({ code: 'NOT_READY' });
    expect((await story.call((cache) => cache.set(KEY, 'new'))).result).toMatchObject({ code: 'NOT_READY' });

    node.start();
    await story.wait(5_000);
    // The failed set has left a late delete.
    expect(await story.getAll()).toEqual([undefined, ...all('old').slice(1)]);
  });
});

describe.for([3_000, 10_000])('with a lease of %i ms, the manual has the default of', (ttlMs) => {
  const statedMs = (row: string): number => timesOf(DEPLOYMENT, row).at(ttlMs === 3_000 ? -2 : -1) ?? Number.NaN;
  const expectStated = (row: string, ms: number): void => expect(Math.abs(ms - statedMs(row))).toBeLessThan(250);

  it("a lock's ttl and wait", async () => {
    using story = await Story.begin({ ttlMs });
    const held = await story.call((cache) => cache.lock('job').then(() => cache.lockHolder('job')));
    expectStated("a [lock](../client/locks.md)'s `ttl`", (held.result as { ttlMs: number }).ttlMs);
    const { result, tookMs } = await story.call((cache) => cache.lock('job'));
    expect(result).toMatchObject({ code: 'LOCK_TIMEOUT' });
    expectStated("a lock's `wait`", tookMs);
  });

  it.for<[string, (cache: Henge) => Promise<unknown>]>([
    ['deadline of `invalidateTags`', (cache) => cache.invalidateTags('tag')],
    ['deadline of a [session]', (cache) => new HengeSessionStore(cache).set('id', { cookie: {} })],
  ])('the %s', async ([row, request]) => {
    using story = await Story.begin({ ttlMs });
    using _uptime = vi.spyOn(process, 'uptime').mockImplementation(() => story.world.schedule.nowMs / 1_000);
    for (const node of story.world.nodes) node.pause();
    const { result, tookMs } = await story.call(request);
    expect(result).toBeInstanceOf(Error);
    expectStated(row, tookMs);
  });

  it("a Redis command's wait for a leader", async () => {
    using story = await Story.withoutRegistry({ ttlMs, redisAck: 'one' });
    const { network, random } = story.world;
    const [leader, entry] = story.copiesOf(0) as [SimNode, SimNode];
    const connection = new RedisConnection(random.fork());
    connection.open(network, 'redis-app', entry.redisAddress, () => {});
    leader.crash(true);
    await story.wait(10);
    const { result, tookMs } = await story.call(
      () => new Promise<readonly Reply[]>((done) => connection.send([{ commands: [['SET', KEY, 'new']], done }])),
    );
    expect(String(result)).toMatch(/ERR No node .*was not applied/);
    expectStated('a [Redis command]', tookMs);
  });

  it('the time after which calls for a lost node fail at once', async () => {
    using story = await Story.withoutRegistry({ ttlMs });
    story.copiesOf(0)[0]?.crash(true);
    const write = async () => (await story.call((cache) => cache.set(KEY, 1, { deadlineMs: 200 }))).tookMs;
    await story.wait(statedMs('calls for a lost node') - 500);
    expect(await write()).toBeGreaterThan(150);
    await story.wait(1_000);
    expect(await write()).toBeLessThan(10);
  });
});
