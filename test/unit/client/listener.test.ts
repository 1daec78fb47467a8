/** What a subscription gets when its client changes lines. The test plays the nodes. */
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { HengeError } from '../../../src/client/base/errors.js';
import type { Cluster } from '../../../src/client/channels/dialer.js';
import type { Line } from '../../../src/client/channels/line.js';
import { Listener } from '../../../src/client/channels/listener.js';
import { Inbox } from '../../../src/client/channels/subscription.js';
import { Topics } from '../../../src/client/channels/topics.js';
import {
  Encoding,
  Feature,
  ListenKind,
  MESSAGE_BYTES,
  readRequest,
  responseFrame,
  Status,
} from '../../../src/protocol/index.js';
import { GAP, message, untilEnd } from '../../support/channels.js';

interface DialEvents {
  greeted(welcome: { nodeName: string; features: number }): Line;
  lost(error: HengeError): void;
}

/** Greets the client, and confirms its subscription. */
async function serve(events: DialEvents, written: Buffer[]) {
  const line = events.greeted({ nodeName: 'n', features: Feature.CHANNELS });
  const send = (frame: Buffer) =>
    line.takeFrame(frame, new DataView(frame.buffer, frame.byteOffset, frame.length), 0, frame.length);
  await nextIteration();
  for (const request of written) send(responseFrame({ status: Status.OK, id: readRequest(request, 0).id }));
  const push = (origin: number, number: number, text: string): void => {
    const extras = Buffer.alloc(MESSAGE_BYTES);
    extras.writeUInt32LE(origin, 0);
    extras.writeUInt32LE(number, 8);
    extras.writeUInt16LE('c'.length, 16);
    send(responseFrame({ status: Status.OK, id: 0, encoding: Encoding.UTF8, extras, value: Buffer.from(`c${text}`) }));
  };
  return { push, drop: () => line.fail('closed the connection') };
}

/** One subscription to the channel `c`. */
function listening() {
  const dials: Parameters<typeof serve>[] = [];
  const dialBeside = (_seeds: unknown, events: DialEvents) => {
    const written: Buffer[] = [];
    dials.push([events, written]);
    return {
      address: 'n',
      write: (chunks: Buffer[]) => written.push(...chunks),
      close: (why: string) => events.lost(new HengeError('CONNECTION_LOST', why)),
    };
  };
  const link = { isUp: true, greetings: 1, features: Feature.CHANNELS, forwarding: {}, dialBeside };
  const router = { topology: { members: [{ name: 'n' }] }, linkNamed: () => link, isSlow: () => false };
  const topics: Topics = new Topics(undefined, {
    listen: (topic) => listener.listen(topic),
    unlisten: (topic) => listener.unlisten(topic),
  });
  const listener = new Listener({ router, settings: {}, random: () => 0 } as unknown as Cluster, topics);
  const inbox = new Inbox(topics.shared, 'c', 0);
  topics.add(inbox, ListenKind.CHANNEL, 'c', undefined);
  return {
    inbox,
    nextLine: async () => serve(...(await vi.waitUntil(() => dials.shift(), { timeout: 5_000 }))),
    [Symbol.dispose]: () => {
      listener.close();
      topics.close();
    },
  };
}

test.for([1, 2])('a message comes once, though a late node brings it again after %i lost lines', async (losses) => {
  using client = listening();
  const events = untilEnd(client.inbox);
  let line = await client.nextLine();
  line.push(7, 1, 'first');
  line.push(7, 2, 'second');
  for (let lost = 0; lost < losses; lost++) {
    line.drop();
    line = await client.nextLine();
  }
  line.push(7, 1, 'first');
  line.push(7, 2, 'second');
  line.push(7, 3, 'third');
  line.push(8, 1, 'of a new worker');
  line.push(8, 2, 'end');
  expect(await events).toEqual([
    message('c', 'first'),
    message('c', 'second'),
    ...Array(losses).fill(GAP),
    message('c', 'third'),
    message('c', 'of a new worker'),
  ]);
});
