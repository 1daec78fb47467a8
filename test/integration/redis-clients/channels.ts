/** What Redis clients may rely on in channels, beyond the replies that redis-differential.test.ts compares. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Henge } from '../../../src/index.js';
import { encode, RespConnection, show } from '../../support/differential/connection.js';
import { KEYS, type NodeName, type SharedCluster } from './shared-cluster.js';

const POLL_TIMEOUT = { timeout: 30_000, interval: 20 };

export function describeChannels(cluster: SharedCluster): void {
  const portOf = (name: NodeName) => Number(new URL(cluster.url(name)).port);

  async function socketTo(name: NodeName): Promise<Socket> {
    const socket = connect(portOf(name), '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    await once(socket, 'connect');
    return socket;
  }

  /** The messages of a channel, as they arrive. */
  async function listen(name: NodeName, channel: string): Promise<string[]> {
    const messages: string[] = [];
    const subscriber = cluster.ioredis(name).on('message', (_, message) => messages.push(message));
    await subscriber.subscribe(channel);
    return messages;
  }

  describe('channels', () => {
    it('publishes for a client that closes without reading a reply', async () => {
      const messages = await listen('a', 'last words');
      for (const key of KEYS) {
        const socket = await socketTo('b');
        const commands = [['PING'], ['SET', key, 'v'], ['MULTI'], ['PUBLISH', 'last words', key], ['EXEC']];
        socket.write(commands.map(encode).join(''), () => socket.destroy());
      }
      await expect.poll(() => messages.toSorted(), POLL_TIMEOUT).toEqual(KEYS.toSorted());
    });

    it('keeps the order of a pipeline of messages and writes, on every node', async () => {
      const heard = await Promise.all([listen('a', 'order'), listen('b', 'order'), listen('c', 'order')]);
      const sent = Array.from({ length: 3_000 }, (_, at) => String(at));
      const pipeline = cluster.ioredis('a', { db: 3 }).pipeline();
      for (const [at, text] of sent.entries()) (at % 7 === 0 ? pipeline.set(text, 1) : pipeline).publish('order', text);
      const replies = (await pipeline.exec())?.map(([, reply]) => reply);
      expect(replies?.filter((reply) => reply !== 'OK')).toEqual(sent.map(() => 3));
      await expect.poll(() => heard, POLL_TIMEOUT).toEqual([sent, sent, sent]);
    });

    it('publishes nothing for a transaction that WATCH aborts', async () => {
      const messages = await listen('c', 'results');
      const [redis, other] = [cluster.ioredis('a'), cluster.ioredis('b')];
      await redis.watch('task');
      await other.set('task', 'taken');
      expect(await redis.multi().publish('results', 'first').set('task', 'done').exec()).toBeNull();
      await redis.watch('task');
      const replies = await redis.multi().publish('results', 'second').set('task', 'done').exec();
      expect(replies?.map(([, reply]) => reply)).toEqual([1, 'OK']);
      await expect.poll(() => messages, POLL_TIMEOUT).toEqual(['second']);
    });

    it('gives messages only between the confirmations of a subscription, and between replies', async () => {
      const publisher = cluster.ioredis('b');
      await publisher.set('large', 'v'.repeat(300_000));
      let isPublishing = true;
      const publishing = (async () => {
        while (isPublishing) await Promise.all(KEYS.map((key) => publisher.publish('busy', key)));
      })();
      using connection = await RespConnection.open(portOf('a'));
      await connection.call('HELLO', '3');
      let seen = '';
      const readUntil = async (kind: string, bytes: string) => {
        for (let unsent = bytes; !seen.endsWith(` ${kind}`); unsent = '') {
          const [reply] = await connection.exchange(unsent, 1);
          seen += ` ${reply?.items[0]?.text ?? reply?.text.length}`;
          expect(reply?.type).not.toBe('');
        }
      };
      for (let round = 0; round < 30; round++) {
        await readUntil('message', 'SUBSCRIBE busy\r\n');
        await readUntil('4', 'GET large\r\nUNSUBSCRIBE\r\nPING\r\n');
      }
      isPublishing = false;
      await publishing;
      expect(seen.replaceAll(/( message)+/g, ' m')).toMatch(/^( subscribe m 300000( m)? unsubscribe 4){30}$/);
    });

    it('disconnects a subscriber that does not read, and delays no other', async () => {
      const stalled = await socketTo('a');
      stalled.write('SUBSCRIBE flood\r\n');
      await once(stalled, 'data');
      stalled.pause();
      let received = 0;
      const reader = cluster.ioredis('a').on('messageBuffer', () => received++);
      await reader.subscribe('flood');
      const [publisher, message] = [cluster.ioredis('b'), Buffer.alloc(500_000)];
      for (let sent = 1; sent <= 100; sent++) await publisher.publish('flood', message);
      await expect.poll(() => publisher.pubsub('NUMSUB', 'flood'), POLL_TIMEOUT).toEqual(['flood', 1]);
      await expect.poll(() => received, POLL_TIMEOUT).toBe(100);
    });

    it('takes a command with very many channels', async () => {
      const channels = Array.from({ length: 20_000 }, (_, at) => `many:${at}`);
      const [subscriber, other] = [cluster.ioredis('a'), cluster.ioredis('c')];
      expect(await subscriber.subscribe(...channels)).toBe(channels.length);
      expect(await other.pubsub('NUMSUB', ...channels)).toEqual(channels.flatMap((channel) => [channel, 1]));
      expect((await other.pubsub('CHANNELS', 'many:*')).toSorted()).toEqual(channels.toSorted());
      expect(await subscriber.unsubscribe()).toBe(0);
      expect(await other.pubsub('CHANNELS', 'many:*')).toEqual([]);
    });

    it('refuses a channel or pattern that is too long, and goes on', async () => {
      using connection = await RespConnection.open(portOf('a'));
      expect(show(await connection.call('PUBLISH', 'c'.repeat(65_536), 'x'))).toMatch(/at most 65535 bytes/);
      expect(show(await connection.call('SUBSCRIBE', 'a', 'c'.repeat(65_536)))).toMatch(/at most 65535 bytes/);
      expect(show(await connection.call('PSUBSCRIBE', 'p'.repeat(1_025)))).toMatch(/at most 1024 bytes/);
      expect(show(await connection.call('PUBSUB', 'CHANNELS', 'p'.repeat(1_025)))).toMatch(/at most 1024 bytes/);
      expect(show(await connection.call('PING'))).toBe('+"PONG"');
    });

    it("shares strings, bytes, integers and objects with Henge's client", async () => {
      await using henge = await Henge.connect({ seeds: [...cluster.seeds] });
      const heard: Buffer[] = [];
      await cluster
        .ioredis('a')
        .on('messageBuffer', (_, message) => heard.push(message))
        .subscribe('shared');
      for (const value of ['ä', Buffer.from([255]), -42, true]) expect(await henge.publish('shared', value)).toBe(1);
      const expected = [Buffer.from('ä'), Buffer.from([255]), Buffer.from('-42'), Buffer.from([0xc3])];
      await expect.poll(() => heard, POLL_TIMEOUT).toEqual(expected);

      await using subscription = henge.subscribe('back');
      await subscription.ready;
      const events = subscription[Symbol.asyncIterator]();
      for (const value of ['ä', Buffer.from([255])]) {
        expect(await cluster.ioredis('b').publish('back', value)).toBe(1);
        expect((await events.next()).value).toMatchObject({ channel: 'back', value });
      }
    });

    it('shows subscriptions in CLIENT INFO and INFO', async () => {
      using connection = await RespConnection.open(portOf('a'));
      await connection.exchange('HELLO 3\r\nSUBSCRIBE a b\r\nPSUBSCRIBE c*\r\nSSUBSCRIBE d\r\n', 5);
      expect((await connection.call('CLIENT', 'INFO')).text).toMatch(/flags=P db=0 sub=2 psub=1 ssub=1 /);
      expect((await connection.call('INFO', 'clients', 'stats')).text).toMatch(
        /pubsub_clients:[1-9].*pubsub_patterns:1/s,
      );
    });
  });
}
