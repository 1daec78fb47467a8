/** Libraries that were written for Redis' channels. Their instances are connected to different nodes. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter';
import { BentoCache, bentostore } from 'bentocache';
import { memoryDriver } from 'bentocache/drivers/memory';
import { redisBusDriver, redisDriver } from 'bentocache/drivers/redis';
import { buildSchema, type ExecutionResult, parse, subscribe } from 'graphql';
import { RedisPubSub } from 'graphql-redis-subscriptions';
import { withFilter } from 'graphql-subscriptions';
import { createClient } from 'redis';
import { createResumableStreamContext } from 'resumable-stream';
import { Server } from 'socket.io';
import { io } from 'socket.io-client';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { NodeName, SharedCluster } from './shared-cluster.js';

const POLL_TIMEOUT = { timeout: 30_000, interval: 20 };

export function describeChannelLibraries(cluster: SharedCluster): void {
  async function nodeRedis(name: NodeName) {
    const client = await createClient({ url: cluster.url(name), socket: { reconnectStrategy: false } }).connect();
    onTestFinished(() => client.close());
    return client;
  }

  async function ioredis(name: NodeName) {
    const client = cluster.ioredis(name);
    // Its last commands need their replies.
    onTestFinished(async () => void (await client.ping()));
    return client;
  }

  describe('@socket.io/redis-adapter', () => {
    it.each([
      ['ioredis', 'the adapter', ioredis, createAdapter],
      ['node-redis', 'the adapter', nodeRedis, createAdapter],
      ['ioredis', 'the sharded adapter', ioredis, createShardedAdapter],
      ['node-redis', 'the sharded adapter', nodeRedis, createShardedAdapter],
    ])('joins the rooms of two servers, with %s and %s', async (_, __, connect, adapterOf) => {
      const serve = async (publisher: NodeName, subscriber: NodeName) => {
        const clients = [await connect(publisher), await connect(subscriber)] as const;
        const served = await serveRooms(adapterOf(...clients));
        return { ...served, isSubscribed: () => (clients[1] as { ping(): Promise<unknown> }).ping() };
      };
      const [first, second] = [await serve('a', 'b'), await serve('c', 'a')];
      const [ada, bob, eve] = [await first.visit('red'), await second.visit('red'), await second.visit('blue')];
      await Promise.all([first.isSubscribed(), second.isSubscribed()]);

      first.server.to('red').emit('news', 'for red', Buffer.from([0, 255]));
      first.server.emit('news', 'for all');
      const [red, all] = [['for red', Buffer.from([0, 255])], ['for all']];
      await expect.poll(() => [ada.news, bob.news, eve.news], POLL_TIMEOUT).toEqual([[red, all], [red, all], [all]]);

      const idsOf = (sockets: readonly { id: string | undefined }[]) => sockets.map(({ id }) => id).sort();
      expect(idsOf(await first.server.fetchSockets())).toEqual(idsOf([ada, bob, eve]));
      expect(idsOf(await second.server.in('red').fetchSockets())).toEqual(idsOf([ada, bob]));
      second.server.on('ask', (respond: (text: string) => void) => respond('here'));
      expect(await first.server.serverSideEmitWithAck('ask')).toEqual(['here']);
    });
  });

  describe('graphql-redis-subscriptions', () => {
    it('feeds a subscription with the events of another server, by name and by pattern', async () => {
      const pubSubOf = async (publisher: NodeName, subscriber: NodeName) =>
        new RedisPubSub({ publisher: await ioredis(publisher), subscriber: await ioredis(subscriber) } as object);
      const [here, there] = [await pubSubOf('a', 'b'), await pubSubOf('c', 'c')];
      const matched: unknown[] = [];
      await here.subscribe('post.*', (event) => matched.push(event), { pattern: true });
      const added = withFilter<{ added: string }>(
        () => here.asyncIterator('post.added'),
        (event) => event?.added !== 'draft',
      );
      const results = (await subscribe({
        schema: buildSchema('type Query { ok: Boolean } type Subscription { added: String }'),
        document: parse('subscription { added }'),
        rootValue: { added },
      })) as AsyncGenerator<ExecutionResult>;
      const next = results.next();
      await expect.poll(() => there.getPublisher().pubsub('NUMSUB', 'post.added'), POLL_TIMEOUT).toContain(1);

      for (const title of ['draft', 'Hello']) await there.publish('post.added', { added: title });
      expect((await next).value).toEqual({ data: { added: 'Hello' } });
      await expect.poll(() => matched, POLL_TIMEOUT).toEqual([{ added: 'draft' }, { added: 'Hello' }]);
      await results.return(undefined);
      await expect.poll(() => there.getPublisher().pubsub('NUMSUB', 'post.added'), POLL_TIMEOUT).toContain(0);
    });
  });

  describe('resumable-stream', () => {
    it('resumes a stream at another server, and follows it to its end', async () => {
      const work: Promise<unknown>[] = [];
      const contextOf = async (publisher: NodeName, subscriber: NodeName) =>
        createResumableStreamContext({
          waitUntil: (promise) => work.push(promise),
          publisher: await nodeRedis(publisher),
          subscriber: await nodeRedis(subscriber),
        });
      const [producer, consumer] = [await contextOf('a', 'b'), await contextOf('c', 'a')];
      const { readable, writable } = new TransformStream<string, string>();
      const writer = writable.getWriter();
      const original = await producer.resumableStream('chat', () => readable);
      await writer.write('Once upon ');
      const resumed = await consumer.resumeExistingStream('chat', 'Once '.length);
      for (const words of ['a ', 'time']) await writer.write(words);
      await writer.close();
      expect(await Promise.all([textOf(original), textOf(resumed)])).toEqual(['Once upon a time', 'upon a time']);
      await Promise.all(work);
      expect(await consumer.hasExistingStream('chat')).toBe('DONE');
    });
  });

  describe('bentocache', () => {
    it('removes changed keys from the memory of another instance, over its bus', async () => {
      const bentoOf = (name: NodeName) => {
        const connection = { host: '127.0.0.1', port: Number(new URL(cluster.url(name)).port) };
        const store = bentostore()
          .useL1Layer(memoryDriver())
          .useL2Layer(redisDriver({ connection }))
          .useBus(redisBusDriver({ connection }));
        const bento = new BentoCache({ default: 'store', stores: { store } });
        onTestFinished(() => bento.disconnectAll());
        return bento;
      };
      const [first, second, redis] = [bentoOf('a'), bentoOf('b'), cluster.ioredis('c')];
      const subscribers = async () =>
        redis.pubsub('NUMSUB', ...((await redis.pubsub('CHANNELS', 'bento*')) as string[]));
      await Promise.all([first.get({ key: 'price' }), second.get({ key: 'price' })]);
      await expect.poll(subscribers, POLL_TIMEOUT).toContain(2);
      await first.set({ key: 'price', value: 1, ttl: '1h' });
      expect(await second.get({ key: 'price' })).toBe(1);
      await first.set({ key: 'price', value: 2, ttl: '1h' });
      await expect.poll(() => second.get({ key: 'price' }), POLL_TIMEOUT).toBe(2);
      await second.delete({ key: 'price' });
      await expect.poll(() => first.get({ key: 'price' }), POLL_TIMEOUT).toBeUndefined();
    });
  });
}

/** A socket.io server whose visitors join the room that they name. */
async function serveRooms(adapter: ReturnType<typeof createAdapter | typeof createShardedAdapter>) {
  const http = createServer().listen(0, '127.0.0.1');
  await once(http, 'listening');
  const server = new Server(http, { adapter });
  server.on('connection', (socket) => socket.join(String(socket.handshake.query.room)));
  onTestFinished(() => server.close());
  const visit = async (room: string) => {
    const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`;
    const socket = io(url, { query: { room }, transports: ['websocket'], forceNew: true, reconnection: false });
    const news: unknown[][] = [];
    socket.on('news', (...parts: unknown[]) => news.push(parts));
    await new Promise<void>((resolve) => socket.once('connect', resolve));
    return { id: socket.id, news };
  };
  return { server, visit };
}

async function textOf(stream: ReadableStream<string> | null | undefined): Promise<string> {
  let text = '';
  for await (const part of stream ?? []) text += part;
  return text;
}
