/**
 * An app for any runtime: `RUNTIME runtime-client.mjs OPTIONS`, with the client's options as JSON. It prints its
 * results as JSON, or the error of its connection, and ends by itself although its client stays open.
 */
import { Buffer } from 'node:buffer';
import process from 'node:process';
import { isDeepStrictEqual } from 'node:util';
import { Henge } from 'henge';

async function use(client) {
  const cache = client.namespace(`run-${process.pid}`);
  const values = ['text', 2n ** 60n, { at: new Date(0), tags: ['a'] }, Buffer.from('b'), 'long '.repeat(100_000)];
  const keys = values.map((_, index) => `value:${index}`);
  await cache.setMany(keys.map((key, index) => [key, values[index]]));
  const read = await cache.getMany(keys);

  const events = cache.watch('watched')[Symbol.asyncIterator]();
  await events.next();
  await cache.set('watched', 1);
  return {
    areEqual: read.every((value, index) => isDeepStrictEqual(value, values[index])),
    loaded: await cache.getOrSet('loaded', () => 'loaded', { ttl: '1m' }),
    error: await cache.increment(keys[0]).catch(({ code }) => code),
    event: (await events.next()).value.key,
  };
}

const connecting = Henge.connect(JSON.parse(process.argv[2]));
console.log(JSON.stringify(await connecting.then(use, ({ code, message }) => ({ code, message }))));
