/** Every way of converting text gives what Buffer gives. test/integration/text.test.ts tries the real runtimes. */
import { transcode } from 'node:buffer';
import { describe, expect, test, vi } from 'vitest';
import { decodeValue } from '../../../src/client/codec/codec.js';
import { PIECE_LENGTH_MAX, type Runtime, TextCodec } from '../../../src/client/codec/text.js';
import { Encoding } from '../../../src/protocol/index.js';
import { forAll } from '../../support/for-all.js';
import { anyBytes, checkDecoding, checkEncoding, HUGE_SIZES, ODD_BYTES, ODD_TEXTS } from '../../support/texts.js';

const NODE_20 = { versions: { node: '20.20.0' }, transcode };
const fail = (): never => {
  throw new Error('this runtime cannot transcode');
};

describe.for<Runtime & { name: string }>([
  { name: 'Node 20', ...NODE_20 },
  { name: 'Node 24', versions: { node: '24.14.0' }, transcode },
  { name: 'Node without ICU', ...NODE_20, transcode: undefined },
  { name: 'a runtime whose transcode throws', ...NODE_20, transcode: fail },
  { name: 'Deno', versions: { node: '24.2.0', deno: '2.9.6' }, transcode },
])('the ways of $name', (runtime) => {
  const codec = new TextCodec(runtime);

  test('decode any bytes as toString does', () => {
    checkDecoding(codec, 500);
    checkDecoding(codec, 6, HUGE_SIZES);
  });

  test('encode any string as Buffer.from does', () => {
    checkEncoding(codec, 300);
    checkEncoding(codec, 6, HUGE_SIZES);
  });
});

describe('text that is converted in pieces', () => {
  const codec = new TextCodec(NODE_20);

  test.for([1, 2, 3, 4])('is decoded exactly with anything that begins %i bytes before the cut', (before) => {
    for (const odd of [...ODD_BYTES.slice(-3), Buffer.from('\ufeff'), Buffer.from('😀ä')]) {
      const bytes = Buffer.concat([Buffer.alloc(PIECE_LENGTH_MAX - before, 'a'), odd, Buffer.from('end')]);
      expect(codec.decode(bytes, 0, bytes.length) === bytes.toString(), odd.toString('hex')).toBe(true);
    }
  });

  test.for([1, 2, 3])('is encoded exactly with anything that begins %i characters before the cut', (before) => {
    for (const odd of ODD_TEXTS.slice(-6)) {
      const text = `${'€'.padEnd(PIECE_LENGTH_MAX - before, 'a')}${odd}end`;
      expect(codec.encode(text).equals(Buffer.from(text)), JSON.stringify(odd)).toBe(true);
    }
  });
});

test.for([
  { versions: { node: '20.20.0' }, decodes: true, encodes: true },
  { versions: { node: '22.7.0' }, decodes: false, encodes: false },
  { versions: { node: '22.24.0' }, decodes: true, encodes: true },
  { versions: { node: '24.13.0' }, decodes: true, encodes: true },
  { versions: { node: '24.14.0' }, decodes: false, encodes: true },
  { versions: { node: '25.4.0' }, decodes: true, encodes: true },
  { versions: { node: '26.0.0' }, decodes: false, encodes: true },
  { versions: { node: '24.3.0', bun: '1.5.0' }, decodes: false, encodes: false },
  { versions: { node: '24.2.0', deno: '2.9.6' }, decodes: false, encodes: false },
  { versions: {}, decodes: false, encodes: false },
])('a page goes through UTF-16 only where that is faster: $versions', ({ versions, ...expected }) => {
  const watched = vi.fn(transcode);
  const codec = new TextCodec({ versions, transcode: watched });
  const bytes = codec.encode('日本語'.repeat(4_000));
  codec.decode(bytes, 0, bytes.length);
  const sources = watched.mock.calls.map(([, from]) => from);
  expect({ decodes: sources.includes('utf8'), encodes: sources.includes('utf16le') }).toEqual(expected);
});

test('bytes that another client stored as text are read as by toString, alone and within MessagePack', () => {
  forAll(anyBytes(), (bytes) => {
    const packed = Buffer.concat([Buffer.from([0x91, 0xdb, 0, 0, 0, 0]), bytes]);
    packed.writeUInt32BE(bytes.length, 2);
    expect(decodeValue(Encoding.UTF8, packed, 6, packed.length)).toBe(bytes.toString());
    expect(decodeValue(Encoding.MSGPACK, packed, 0, packed.length)).toEqual([bytes.toString()]);
  });
});
