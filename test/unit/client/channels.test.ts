/** Channels as far as they need no node: names, values, queues and the ends of a subscription. */
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { patternHint } from '../../../src/cli/channels.js';
import { Origins } from '../../../src/client/channels/origins.js';
import { Inbox } from '../../../src/client/channels/subscription.js';
import { Topics } from '../../../src/client/channels/topics.js';
import { fakeHenge } from '../../../src/client/testing/index.js';
import { Encoding, ListenKind } from '../../../src/protocol/index.js';
import { GAP, message, take, untilEnd } from '../../support/channels.js';

/** One standing subscription to the channel `c`, and a way to give it a message as a node would. */
function standing() {
  const topics: Topics = new Topics(undefined, { listen: (topic) => topics.stand(topic), unlisten: () => undefined });
  const inbox = new Inbox(topics.shared, 'c', 0);
  topics.add(inbox, ListenKind.CHANNEL, 'c', undefined);
  const deliver = (encoding: number, value: string) => {
    const bytes = Buffer.from(`c${value}`, 'latin1');
    topics.deliver({ bytes, encoding, channelAt: 0, valueAt: 1, end: bytes.length });
  };
  return { inbox, deliver, [Symbol.dispose]: () => topics.close() };
}

test('values come back as they were, and each subscription has its own copy', async () => {
  await using cache = fakeHenge({ compression: 'deflate' });
  const [one, other] = [cache.subscribe('news'), cache.subscribe('news')];
  const values = ['text', '', Buffer.of(0, 255), 7, 2n ** 60n, null, { at: new Date(0), list: new Set([1]) }];
  for (const value of values) expect(await cache.publish('news', value)).toBe(1);
  const [first, second] = [await take(one, values.length), await take(other, values.length)];
  expect(first).toEqual(values.map((value) => message('news', value)));
  expect(second).toEqual(first);
  expect(Reflect.get(first[6] ?? {}, 'value')).not.toBe(Reflect.get(second[6] ?? {}, 'value'));
});

test('a namespace has channels of its own, and cuts its name off', async () => {
  await using cache = fakeHenge();
  const shop = cache.namespace('café');
  const [inner, outer] = [shop.subscribe({ prefix: '' }), cache.subscribe({ prefix: 'caf' })];
  expect(await cache.publish('orders', 1)).toBe(0);
  expect(await shop.publish('größe', 2)).toBe(2);
  expect(await take(inner, 1)).toEqual([message('größe', 2)]);
  expect(await take(outer, 1)).toEqual([message('café:größe', 2)]);
});

test('wrong arguments are explained', async () => {
  await using cache = fakeHenge();
  for (const channel of ['', 7, 'c'.repeat(65_536)] as string[]) {
    await expect(cache.publish(channel, 1)).rejects.toMatchObject({ code: 'INVALID_KEY' });
  }
  await expect(cache.publish('c', undefined)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  await expect(cache.publish('c', Buffer.alloc(2 ** 21))).rejects.toMatchObject({ code: 'VALUE_TOO_LARGE' });
  const aborted = cache.publish('c', 1, { signal: AbortSignal.abort() });
  await expect(aborted).rejects.toMatchObject({ code: 'ABORTED', maybeApplied: false });
  for (const target of ['', undefined, ['a'], {}, { pattern: 'a*' }, { prefix: 1 }]) {
    expect(() => cache.subscribe(target as string)).toThrow(expect.objectContaining({ name: 'HengeError' }));
  }
  expect(cache.metrics().channels.subscriptions).toBe(0);
});

test('errors speak of channels, and say what subscribe takes', async () => {
  await using cache = fakeHenge();
  for (const target of [Buffer.from('a'), /a/, ['a', 'b'], 5, null, { pattern: 'a*' }] as unknown[]) {
    expect(() => cache.subscribe(target as string)).toThrow('one channel, as a string or as { prefix');
  }
  const callback = (() => undefined) as never;
  expect(() => cache.subscribe('a', callback)).toThrow('for await');
  expect(() => cache.subscribe(callback)).toThrow('for await');
  const long = 'c'.repeat(65_536);
  await expect(cache.publish(long, 1)).rejects.toThrow("a channel's name has at most 65535 bytes, not 65536");
  expect(() => cache.subscribe({ prefix: long })).toThrow('a prefix of channels has at most 65535 bytes');
  expect(() => cache.namespace('n').subscribe(long.slice(2))).toThrow('with its namespace has at most');
  expect(await cache.publish(long.slice(1), 1)).toBe(0);
});

test('henge subscribe has a hint for a channel that looks like a pattern', () => {
  expect(patternHint('cl*')).toContain('--prefix');
  expect(patternHint('room:1')).toBeUndefined();
});

test('a second loop is refused, and the first gets all events', async () => {
  await using cache = fakeHenge();
  const subscription = cache.subscribe('c');
  const first = untilEnd(subscription);
  await expect(untilEnd(subscription)).rejects.toThrow('another loop reads this subscription');
  for (const value of [1, 2, 'end']) await cache.publish('c', value);
  expect(await first).toEqual([message('c', 1), message('c', 2)]);
  expect(await untilEnd(subscription)).toEqual([]);
});

test.for(['close', 'return', 'signal', 'client'])('a loop that waits is ended by: %s', async (how) => {
  await using cache = fakeHenge();
  const controller = new AbortController();
  const subscription = cache.subscribe('c', { signal: controller.signal });
  const events = take(subscription, 1);
  if (how === 'close') subscription.close();
  if (how === 'return') await subscription[Symbol.asyncIterator]().return?.();
  if (how === 'signal') controller.abort();
  if (how === 'client') await cache.close();
  expect(await events).toEqual([]);
  expect(cache.metrics().channels.subscriptions).toBe(0);
});

test('a closed client refuses both calls', async () => {
  await using cache = fakeHenge();
  await cache.close();
  await expect(cache.publish('c', 1)).rejects.toMatchObject({ code: 'CLOSED' });
  await expect(cache.subscribe('c').ready).rejects.toMatchObject({ code: 'CLOSED' });
  await expect(take(cache.subscribe('c'), 1)).rejects.toMatchObject({ code: 'CLOSED' });
});

test('an outage ends with a gap for subscriptions that stood, and lets the others begin', async () => {
  await using cache = fakeHenge();
  const early = cache.subscribe('c');
  cache.fail();
  const late = cache.subscribe('c');
  await expect(cache.publish('c', 1)).rejects.toMatchObject({ code: 'UNREACHABLE' });
  expect(await Promise.race([late.ready, nextIteration('waits')])).toBe('waits');
  cache.recover();
  await late.ready;
  await cache.publish('c', 2);
  expect(await take(early, 2)).toEqual([GAP, message('c', 2)]);
  expect(await take(late, 1)).toEqual([message('c', 2)]);
  expect(cache.metrics().channels).toEqual({ subscriptions: 2, messages: 2, gaps: 1 });
});

test.for([
  { bound: 'count', count: 100_001, bytes: 1 },
  { bound: 'bytes', count: 35, bytes: 1_000_000 },
])('a consumer beyond the bound of $bound gets a gap, then the newest messages', async ({ count, bytes }) => {
  await using cache = fakeHenge();
  const slow = cache.subscribe('c');
  const value = Buffer.alloc(bytes);
  for (let sent = 1; sent < count; sent++) void cache.publish('c', value);
  await cache.publish('c', 'last');
  expect(await take(slow, 2)).toEqual([GAP, message('c', 'last')]);
});

test('a consumer that waits gets a burst of any size that arrives at once', async () => {
  using channel = standing();
  const events = take(channel.inbox, 110_000);
  for (let sent = 0; sent < 110_000; sent++) channel.deliver(Encoding.UTF8, 'x');
  expect((await events).filter(({ kind }) => kind === 'message')).toHaveLength(110_000);
});

test('the fake client takes messages that are published in one go as one burst', async () => {
  await using cache = fakeHenge();
  const events = take(cache.subscribe('c'), 40);
  await Promise.all(Array.from({ length: 40 }, () => cache.publish('c', Buffer.alloc(1_000_000))));
  expect(new Set((await events).map(({ kind }) => kind))).toEqual(new Set(['message']));
});

test('a message that cannot be decoded is a gap with an error, and the next one arrives', async () => {
  using channel = standing();
  channel.deliver(Encoding.INTEGER, 'short');
  channel.deliver(Encoding.UTF8, 'next');
  expect(await take(channel.inbox, 2)).toMatchObject([
    { kind: 'gap', error: { code: 'CORRUPT_VALUE' } },
    message('c', 'next'),
  ]);
});

test('a message is new only if its number is the highest of its origin', () => {
  const origins = new Origins();
  const isNew = ([origin, number]: bigint[]): boolean =>
    origins.isNew(new DataView(BigUint64Array.of(origin ?? 0n, number ?? 0n).buffer), 0);
  // These two have the same hash.
  const [a, b] = [0x9e3779b1n, 1n << 32n];
  const messages = [
    [a, 5n],
    [b, 2n],
    [a, 5n],
    [b, 1n],
    [b, 1n << 32n],
    [a, 6n],
  ];
  expect(messages.map(isNew)).toEqual([true, true, false, false, true, true]);
});
