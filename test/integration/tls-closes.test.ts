/** Requests that arrive together with the end of their connection are run and get their responses, on each port. */
// @module-tag slow
import { randomUUID } from 'node:crypto';
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { TestAuthority } from '../../rig/certificates.js';
import { scratch } from '../../rig/folders.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { Feature, Opcode, readResponse, requestFrame, Status } from '../../src/protocol/index.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';
import { framesOf } from '../support/frames.js';
import { skipWithout } from '../support/io-uring.js';
import { type OneShot, sendAndClose } from '../support/one-shot.js';

/** The end races with the handshake's thread, so each request is tried several times. */
const TRIES = 10;
const QUORUM = 1;
const LARGE = 'large'.repeat(100_000);
const PLAIN: readonly OneShot[] = [{ ending: 'fin' }];
const ENCRYPTED: readonly OneShot[] = [
  { version: 'TLSv1.3', ending: 'alert' },
  { version: 'TLSv1.3', ending: 'fin' },
  { version: 'TLSv1.2', ending: 'alert' },
  { version: 'TLSv1.2', ending: 'fin' },
];
const HELLO_EXTRAS = Buffer.from('HNGE\x01\x01\0\0\0\0\0\0');
HELLO_EXTRAS.writeUInt32LE(Feature.CHANNELS, 8);
const HELLO = requestFrame({ opcode: Opcode.HELLO, id: 1, extras: HELLO_EXTRAS });

const command = (...words: readonly string[]): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
const http = (method: string, key: string, body = ''): string =>
  `${method} /v1/cache/${key} HTTP/1.1\r\nhost: a\r\ncontent-length: ${body.length}\r\n\r\n${body}`;

async function repeat(attempt: (key: string) => Promise<void>): Promise<void> {
  for (let count = 0; count < TRIES; count++) await attempt(randomUUID());
}

const tlsWords = (folder: string): readonly string[] => {
  const authority = new TestAuthority(folder);
  return authority.wordsFor(authority.issue('node'));
};

describe.each([
  ['epoll', 'with', ENCRYPTED],
  ['io_uring', 'with', ENCRYPTED],
  ['epoll', 'without', PLAIN],
  ['io_uring', 'without', PLAIN],
] as const)('by %s, %s TLS', (io, _, ways) => {
  const folder = scratch();
  let cluster: TestCluster;
  const send = async (port: 'redis' | 'http' | 'address', bytes: Buffer | string, how: OneShot): Promise<string> =>
    (await sendAndClose(cluster.node('a')[port], bytes, how)).toString('latin1');

  // With two nodes and two workers, half of the commands are forwarded, and connections pass between workers.
  beforeEach(async (context) => {
    skipWithout(io, context);
    if (cluster !== undefined) return;
    const words = [`--io=${io}`, '--rf=2', '--workers=2', '--memory=128mb', '--redis=127.0.0.1:0', '--lease-ttl=30s'];
    cluster = await TestCluster.start('ab', ...words, ...(ways === PLAIN ? [] : tlsWords(folder.path)));
    await cluster.isInSync();
  }, 60_000);
  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  describe.each(ways)('a client that ends with $ending ($version)', (how) => {
    test('gets the reply to a Redis command', () =>
      repeat(async (key) => expect(await send('redis', command('INCR', key), how)).toBe(':1\r\n')));

    test('gets the replies to a long Redis pipeline', () =>
      repeat(async (key) => {
        const commands = Array.from({ length: 3_000 }, (_, at) => command('INCR', `${key}${at % 3}`));
        const replies = commands.map((_, at) => `:${Math.floor(at / 3) + 1}\r\n`);
        expect((await send('redis', commands.join(''), how)) === replies.join('')).toBe(true);
      }));

    test('stores and reads a large value at the Redis port', () =>
      repeat(async (key) => {
        const replies = await send('redis', command('SET', key, LARGE) + command('GET', key), how);
        expect(replies === `+OK\r\n$${LARGE.length}\r\n${LARGE}\r\n`).toBe(true);
      }));

    test('gets the responses to HTTP requests', () =>
      repeat(async (key) => {
        for (const value of ['small', LARGE]) {
          expect(await send('http', http('PUT', key, value), how)).toMatch(/^HTTP\/1.1 204/);
          const responses = await send('http', http('GET', key) + http('DELETE', key), how);
          expect(responses.includes(`\r\n\r\n${value}HTTP/1.1 204`)).toBe(true);
        }
      }));

    test.for([
      ['a write', { opcode: Opcode.SET, extras: Buffer.alloc(8), value: Buffer.from(LARGE.slice(0, 200_000)) }],
      ['a write at quorum', { opcode: Opcode.DELETE, flags: QUORUM }],
      ['a message', { opcode: Opcode.PUBLISH, value: Buffer.from('hello') }],
      ['a request for the topology', { opcode: Opcode.TOPOLOGY, key: Buffer.alloc(0) }],
    ] as const)('gets the response to %s behind its HELLO', ([, frame]) =>
      repeat(async (key) => {
        const bytes = Buffer.concat([HELLO, requestFrame({ id: 2, key: Buffer.from(key), ...frame })]);
        const responses = framesOf(await sendAndClose(cluster.node('a').address, bytes, how));
        expect(responses.map((response) => readResponse(response, 0))).toMatchObject([
          { id: 1, status: Status.OK },
          { id: 2, status: expect.toBeOneOf([Status.OK, Status.NOT_FOUND, Status.MOVED]) },
        ]);
      }),
    );
  });

  test('a command runs although its connection is reset behind it', async () => {
    const [how] = ways as [OneShot];
    const key = randomUUID();
    await repeat(async () => {
      // The connection's node may drop a command that it has yet to forward, so one of the two leads the key.
      for (const { redis } of cluster.nodes)
        await sendAndClose(redis, command('INCR', key), { ...how, ending: 'reset' });
    });
    await expect
      .poll(async () => Number((await send('redis', command('INCRBY', key, '0'), how)).slice(1)))
      .toBeGreaterThanOrEqual(TRIES);
  });

  test('no connection stays behind', async () => {
    const [how] = ways as [OneShot];
    await expect.poll(() => send('redis', command('INFO', 'clients'), how)).toContain('connected_clients:1\r');
  });
});

test('a Redis client signs in, sends a command and closes, all with the end of its handshake', {
  tags: ['smoke'],
}, async () => {
  using folder = scratch();
  const file = `${folder.path}/users.json`;
  writeUsers(file, { app: userWith('secret', { roles: ['read', 'write'], prefixes: [''] }) });
  await using node = await TestDaemon.start(
    folder.path,
    ...tlsWords(folder.path),
    `--users=${file}`,
    '--redis=127.0.0.1:0',
  );
  for (const how of ENCRYPTED) {
    await repeat(async (key) => {
      const replies = await sendAndClose(node.redis, command('AUTH', 'app', 'secret') + command('INCR', key), how);
      expect(`${replies}`).toBe('+OK\r\n:1\r\n');
    });
  }
});
