/** A cyclic value is refused when the encoder meets the cycle, and the error names its path. */
import { describe, expect, test } from 'vitest';
import { fakeHenge } from '../../../src/client/testing/index.js';
import { encodeAtOnce } from '../../support/encoded.js';

class Box {
  constructor(readonly content: unknown) {}
}

class Entity extends Box {
  toJSON(): unknown {
    return { json: this.content };
  }
}

/** A value with a cycle through what `wrap` makes, and the count of the encoder's rounds. */
function cyclic(wrap: (shop: object) => unknown) {
  const count = { rounds: 0 };
  const products = { toJSON: () => ++count.rounds };
  const shop: Record<string, unknown> = { products };
  shop.part = wrap(shop);
  return { value: { shop }, count };
}

type Row = [path: string, wrap: (shop: object) => unknown, rounds: number];
const STANDARD: Row[] = [
  ['', (shop) => shop, 1],
  ['[1]["the shop"]', (shop) => [0, { 'the shop': shop }], 1],
  ['.content', (shop) => new Box(shop), 1],
  ['.json', (shop) => new Entity(shop), 2],
];
const PRIVATE: Row[] = [
  [".get('a')", (shop) => new Map([['a', shop]]), 1],
  ['.keys()', (shop) => new Map([[shop, 1]]), 1],
  ['[0]', (shop) => new Set([shop]), 1],
  ['.cause', (cause) => new Error('no', { cause }), 1],
  ['.errors[0]', (shop) => new AggregateError([shop]), 1],
];

describe.each(['compact', 'plain', 'strict'] as const)('in the form %s', (form) => {
  const encode = (value: unknown) => () => encodeAtOnce(value, undefined, form);

  test.each(form === 'strict' ? STANDARD : [...STANDARD, ...PRIVATE])('part%s is named', (path, wrap, rounds) => {
    const { value, count } = cyclic(wrap);
    expect(encode(value)).toThrow(`value.shop.part${path} refers back to value.shop`);
    expect(count.rounds).toBe(rounds);
  });

  test('a cycle of objects that all have a toJSON is found', () => {
    const one: object = { toJSON: () => ({ other }) };
    const other = new Entity(one);
    expect(encode({ one })).toThrow('value.one.other.json refers back to value.one');
  });

  test('the path names a getter that makes a new object', () => {
    const value: object = {
      get list() {
        return [value];
      },
    };
    expect(encode(value)).toThrow('value.list[0] refers back to value');
  });

  test('an object may occur twice, also after a refusal, and a toJSON may end its own cycle', () => {
    const { value } = cyclic((shop) => shop);
    expect(encode(value)).toThrow('contains itself');
    value.shop.part = null;
    expect(encode([value, value, [value]])).not.toThrow();
    let calls = 0;
    const careful: object = { toJSON: () => (calls++ === 0 ? { careful } : 'id') };
    expect(encode(careful)).not.toThrow();
  });
});

test('every call that encodes refuses a cycle through a registered class', async () => {
  const classes = { Box: { type: Box, encode: ({ content }: Box) => ({ content }) } };
  await using cache = fakeHenge({ classes, compression: true });
  const { value } = cyclic((shop) => new Box(shop));
  const calls = [cache.set('k', value), cache.getOrSet('k', () => value), cache.publish('c', value)];
  await Promise.all(calls.map((call) => expect(call).rejects.toThrow('value.shop.part.content refers back')));
});
