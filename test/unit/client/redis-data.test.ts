/** Keys and values that only the Redis port writes: hashes, and the keys of databases 1 to 15. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Henge } from '../../../src/index.js';
import { Encoding } from '../../../src/protocol/index.js';
import { crc16 } from '../../../src/ring/index.js';
import { errorOf, PORT, ReferenceServer } from '../../support/client-server.js';
import { useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();

const HASH = { encoding: Encoding.HASH, value: Buffer.from('fields'), expiresAt: Number.POSITIVE_INFINITY, time: 1n };

let server: ReferenceServer;
let client: Henge;

beforeEach(async () => {
  server = await ReferenceServer.start('a', PORT);
  client = await Henge.connect({ seeds: server.address });
  server.items.set('hash', { ...HASH });
});

afterEach(async () => {
  await client.close();
  await server.stop();
});

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

function keyIn(database: number, key: string): Buffer {
  const prefix = Buffer.from([0xff, 0x61 + database, 0, 0]);
  prefix.writeUInt16BE(crc16(prefix, 0, 2), 2);
  return Buffer.concat([prefix, Buffer.from(key)]);
}

it.each(['get', 'getEntry', 'take'] as const)('%s of a hash says what the key holds', async (method) => {
  const error = await errorOf(client[method]('hash'));
  expect(error).toMatchObject({ code: 'WRONG_TYPE', retryable: false, message: expect.stringContaining('Redis hash') });
  expect(await client.has('hash')).toBe(true);
});

it.each([{}, { tags: ['tag'] }, { read: 'quorum' as const }])('getOrSet with %j keeps a hash', async (options) => {
  const unstored = new Promise((resolve) => client.on('unstored', (_, error) => resolve(error)));
  expect(await client.getOrSet('hash', () => 'loaded', options)).toBe('loaded');
  expect(await unstored).toMatchObject({ code: 'WRONG_TYPE' });
  const thrown = await errorOf(client.getOrSet('hash', () => 'loaded', { ...options, onCacheError: 'throw' }));
  expect(thrown.code).toBe('WRONG_TYPE');
  expect(server.items.get('hash')).toMatchObject(HASH);
});

it('a scan lists a hash, and a scan of values leaves it out', async () => {
  await client.set('text', 'value');
  expect((await all(client.scan())).sort()).toEqual(['hash', 'text']);
  expect(await all(client.scan({ values: true }))).toEqual([['text', 'value']]);
});

it('a scan hides the keys of Redis databases unless it asks for them, and no other binary key', async () => {
  const others = [keyIn(0, 'k'), keyIn(16, 'k'), Buffer.from([0xff, 0x62, 0, 0, 1]), Buffer.from([0xff, 0x62])];
  await client.delete('hash');
  await client.setMany([keyIn(1, 'k'), keyIn(15, ''), ...others].map((key) => [key, 1] as const));
  expect(new Set(await all(client.scan()))).toEqual(new Set(others));
  expect(await all(client.scan({ prefix: keyIn(1, '') }))).toEqual([keyIn(1, 'k')]);
});
