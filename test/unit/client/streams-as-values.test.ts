/** Streams, iterators and promises only stand for data. Their properties are never stored in its place. */
import { PassThrough, Readable, Writable } from 'node:stream';
import { expect, it } from 'vitest';
import { fakeHenge } from '../../../src/client/testing/index.js';

class Query {
  readonly table = 'users';
  // biome-ignore lint/suspicious/noThenProperty: like the queries of an ORM
  then(): void {}
}

class Cursor {
  readonly table = 'users';
  next(): void {}
  async *[Symbol.asyncIterator](): AsyncGenerator<number> {}
}

it.each<[string, object, string]>([
  ['a Readable', Readable.from(['a']), 'setStream'],
  ['a Duplex', new PassThrough(), 'setStream'],
  ['a Writable', new Writable(), 'setStream'],
  ['a web stream', new ReadableStream(), 'setStream'],
  ['a Blob', new Blob(['a']), 'setStream'],
  ['a Response', new Response('a'), 'setStream'],
  ['a cursor', new Cursor(), 'into an array'],
  ['a generator', (function* () {})(), 'into an array'],
  ['an iterator', new Map().keys(), 'into an array'],
  ['a thenable', new Query(), 'await it first'],
])('%s is refused as a value', async (_, value, remedy) => {
  await using cache = fakeHenge();
  const error = { code: 'INVALID_ARGUMENT', message: expect.stringContaining(remedy) };
  await expect(cache.set('k', value)).rejects.toMatchObject(error);
  await expect(cache.setMany({ k: value })).rejects.toMatchObject(error);
  await expect(cache.getOrSet('k', () => ({ parts: [value] }))).rejects.toMatchObject(error);
  await expect(cache.publish('news', value)).rejects.toMatchObject(error);
  expect(await cache.has('k')).toBe(false);
});

it('setMany takes no stream or promise for a record of values', async () => {
  await using cache = fakeHenge();
  for (const entries of [Readable.from([['k', 1]]), (async function* () {})(), Promise.resolve({ k: 1 })]) {
    await expect(cache.setMany(entries as never)).rejects.toThrow('setMany takes');
  }
  expect(await cache.clear()).toBe(0);
});

it('an iterable with data of its own is stored, and so is a stream with a toJSON', async () => {
  class Page {
    readonly rows = [1];
    async *[Symbol.asyncIterator](): AsyncGenerator<number> {}
  }
  await using cache = fakeHenge();
  await cache.set('k', [new Page(), Object.assign(new PassThrough(), { toJSON: () => 'body' })]);
  expect(await cache.get('k')).toEqual([{ rows: [1] }, 'body']);
});
