/** The requests that tags send, with their order and levels, and what follows when they fail. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { groupKey } from '../../../src/client/tags/markers.js';
import { fakeHenge } from '../../../src/client/testing/index.js';
import { type ConnectOptions, Henge } from '../../../src/index.js';
import { Opcode, RequestFlag, type RequestFrame, Status } from '../../../src/protocol/index.js';
import { type Disturbance, ReferenceCluster } from '../../support/client-cluster.js';
import { PORT } from '../../support/client-server.js';

const tags = ['t'];
const NAMES = {
  [Opcode.GET]: 'get',
  [Opcode.SET]: 'set',
  [Opcode.APPEND]: 'append',
  [Opcode.DELETE]: 'delete',
} as Record<number, string>;
const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 30_000, interval: 10 });
const isMarker = ({ key }: RequestFrame): boolean => key.includes('henge:tag:');

describe('on three nodes', () => {
  let cluster: ReferenceCluster;
  let client: Henge;
  /** Requests for keys as 'get tag 0': the opcode, the kind of key, the level. */
  let seen: string[];
  let disturb: Disturbance;

  async function start(options: ConnectOptions = {}): Promise<void> {
    cluster = await ReferenceCluster.start(3, PORT, { rf: 3 });
    client = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 30_000, suspectAfterMs: 30_000, ...options });
    disturb = () => undefined;
    for (const { name } of cluster.servers) {
      cluster.disturb(name, (frame) => {
        const kind = /henge:([a-z]+)/.exec(frame.key.toString())?.[1] ?? 'value';
        if (frame.opcode in NAMES) seen.push(`${NAMES[frame.opcode]} ${kind} ${frame.flags & RequestFlag.LEVEL_MASK}`);
        return disturb(frame);
      });
    }
    seen = [];
    await client.set('k', 1, { tags });
    // The refill of the group's marker ends after the call.
    await eventually(async () => expect(await client.has(groupKey('', 't'))).toBe(true));
    seen = [];
  }

  afterEach(async () => {
    await client.close();
    await cluster.stop();
  });

  it('invalidates from the clock down, and refills from a quorum after getting the tokens', async () => {
    await start();
    await client.invalidateTags(tags);
    expect(seen.splice(0)).toEqual(['append clock 0', 'delete group 0', 'delete tag 0']);
    expect(await client.get('k')).toBeUndefined();
    await eventually(() => expect(seen).toHaveLength(9));
    // The requests of one step go to several nodes, and arrive in any order.
    expect([1, 1, 4, 3].map((count) => seen.splice(0, count).sort())).toEqual([
      ['get value 0'],
      ['get tag 0'],
      ['get clock 0', 'get clock 1', 'get group 0', 'get group 1'],
      ['get clock 1', 'set group 0', 'set tag 0'],
    ]);
  });

  it('refills from the clock if the leader lacks the marker of the group, without a quorum for that', async () => {
    await start();
    const space = client.namespace('new');
    disturb = ({ key, flags }) =>
      key.includes('henge:group') && (flags & RequestFlag.LEVEL_MASK) !== 0 ? 'ignore' : undefined;
    const soon = { deadlineMs: 4_000 };

    await space.set('k', 1, { tags, ...soon });

    expect(await space.get('k', soon)).toBe(1);
  });

  it('sends known tags with the value, and shares the read of a marker only until it is sent', async () => {
    await start();
    disturb = (frame) => (isMarker(frame) ? undefined : 'ignore');
    const controller = new AbortController();
    const options = { tags, signal: controller.signal };
    const reads = ['a', 'b', 'c'].map((key) => client.get(key, options));
    await eventually(() => expect(seen).toHaveLength(4));
    expect(seen.filter((line) => line === 'get tag 0')).toHaveLength(1);
    disturb = () => 'ignore';
    for (const count of [6, 8]) {
      reads.push(client.get('k', options));
      await eventually(() => expect(seen).toHaveLength(count));
    }
    controller.abort();
    await Promise.allSettled(reads);
  });

  it('reads markers from their leaders, or at quorum if the call does', async () => {
    await start({ read: 'nearest', hedge: { percentile: 50 } });
    for (let i = 0; i < 300; i++) await client.get(`warm:${i}`);
    disturb = (frame) => (isMarker(frame) ? { delayMs: 100 } : undefined);
    expect([await client.get('k'), await client.get('k', { read: 'quorum' })]).toEqual([1, 1]);
    expect(seen.filter((line) => line.includes('tag'))).toEqual(['get tag 0', 'get tag 1']);
  });

  it('judges at quorum a value that arrives while getOrSet at quorum asks for the lease', async () => {
    await start();
    let misses = 1;
    disturb = () => (misses-- > 0 ? { status: Status.NOT_FOUND } : undefined);
    expect(await client.getOrSet('k', () => 2, { read: 'quorum' })).toBe(1);
    expect(seen.slice(-2)).toEqual(['get value 1', 'get tag 1']);
  });

  it('has no hit if a marker cannot be read', async () => {
    await start();
    const options = { tags, onCacheError: 'stale' } as const;
    expect(await client.getOrSet('k', () => 2, options)).toBe(1);
    disturb = (frame) => (isMarker(frame) ? { status: Status.OUT_OF_MEMORY } : undefined);
    await expect(client.get('k')).rejects.toMatchObject({ code: 'OUT_OF_MEMORY' });
    expect(await client.getOrSet('k', () => 2, options)).toBe(2);
    expect(await client.getOrSet('k', () => 3, { onCacheError: 'stale' })).toBe(3);
  });

  it('judges without a refill for a user who may not write', async () => {
    await start();
    await client.set('kept', 1, { tags: ['u'] });
    await client.invalidateTags(tags);
    await client.delete('\0henge:tag:u');
    disturb = ({ opcode }) => (opcode === Opcode.GET ? undefined : { status: Status.REFUSED });
    expect(await client.getMany(['k', 'kept'])).toEqual([undefined, 1]);
    await expect(client.invalidateTags(tags)).rejects.toThrow('namespace');
  });

  it('repeats a step that failed', async () => {
    await start();
    let failures = 2;
    disturb = (frame) => (frame.opcode === Opcode.DELETE && isMarker(frame) && failures-- > 0 ? 'reset' : undefined);
    await client.invalidateTags(tags);
    expect(await client.get('k')).toBeUndefined();
  });

  it("replaces the clock's log while most copies are missing", async () => {
    await start();
    cluster.publish(['b', 'c']);
    await client.topology();
    await client.invalidateTags(tags);
    expect(seen).toEqual(['set clock 0', 'delete group 0', 'delete tag 0']);
    await client.set('new', 2, { tags });
    expect(await client.getMany(['k', 'new'])).toEqual([undefined, 2]);
  });
});

describe('a failed invalidation', () => {
  afterEach(() => {
    vi.useRealTimers();
  });

  it('holds in this process until it has been repeated', async () => {
    vi.useFakeTimers();
    await using cache = fakeHenge();
    await cache.set('k', 1, { tags });
    cache.fail();
    await expect(cache.invalidateTags(tags)).rejects.toMatchObject({ code: 'UNREACHABLE', maybeApplied: true });
    await vi.advanceTimersByTimeAsync(3_000);
    cache.recover();
    expect(await cache.get('k')).toBeUndefined();
    await vi.advanceTimersByTimeAsync(1_000);
    await cache.set('new', 2, { tags });
    expect(await cache.getMany(['k', 'new'])).toEqual([undefined, 2]);
    expect(vi.getTimerCount()).toBe(0);
  });

  it('says first what happens next', async () => {
    await using cache = fakeHenge();
    cache.fail();
    await expect(cache.invalidateTags('t')).rejects.toThrow(
      /^the tags may not be invalidated yet, so the client keeps/,
    );
  });

  it('says so if too many wait', async () => {
    await using cache = fakeHenge();
    cache.fail();
    const many = Array.from({ length: 10_000 }, (_, at) => `tag${at}`);
    await expect(cache.invalidateTags(many)).rejects.toThrow('keeps trying');
    await expect(cache.invalidateTags('more')).rejects.toThrow('call again');
  });
});
