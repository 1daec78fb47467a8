/** Texts and their bytes, valid or not, around every size at which the client converts them another way. */
import { Buffer } from 'node:buffer';
import * as fc from 'fast-check';
import { decodeText } from '../../src/client/codec/text.js';

const FILLERS = ['a', '<p>Größe</p>', 'ÿ', '<b>5 €</b>', '日本語', '😀', 'a😀', 'я'];
/** The first and last characters of each length in UTF-8, the BOM, U+FFFD itself, and halves of characters. */
const ODD_TEXTS = [...'\0\x7f\x80\xff\u0100\u07ff\u0800\ud7ff\ue000\ufeff\ufffd\ufffe\uffff\u{10000}\u{10ffff}'].concat(
  ['\ud800', '\udfff', '\udc00\ud800', '\ud800😀', '😀\udc00'],
);
/** A BOM, stray bytes, overlong forms, surrogates, a code beyond Unicode, and truncated sequences. */
const ODD_BYTES =
  'efbbbf 80 bf808080 fe ff c080 c1bf e08080 f0808080 eda080 eda0bdedb880 f4908080 f888808080 c3 e282 f09f98'
    .split(' ')
    .map((hex) => Buffer.from(hex, 'hex'));

/** 31, 127, 255 and 65,535 are limits of MessagePack's strings and bundles, and 40 and 4,096 of the frame writer. */
const SIZES = [0, 31, 40, 127, 255, 1_024, 4_096, 35_000, 65_535];
/** Node makes an external string from 1,031,913 characters on. */
export const HUGE_SIZES = [1_031_913, 2_000_000];

const near = (sizes: readonly number[]): fc.Arbitrary<number> =>
  fc.tuple(fc.constantFrom(...sizes), fc.integer({ min: -4, max: 4 })).map(([size, by]) => Math.max(0, size + by));

/** A size, what fills it, and a few odd parts: at either end, or anywhere. */
function layouts<Part>(sizes: readonly number[], odd: fc.Arbitrary<Part>) {
  const share = fc.oneof(
    fc.constantFrom(0, 1),
    fc.nat(1_000).map((step) => step / 1_000),
  );
  const filler = fc.oneof(fc.constant('a'), fc.constantFrom(...FILLERS));
  return fc.record({ size: near(sizes), filler, odds: fc.array(fc.tuple(share, odd), { maxLength: 2 }) });
}

export const anyText = (sizes: readonly number[] = SIZES): fc.Arbitrary<string> =>
  layouts(sizes, fc.constantFrom(...ODD_TEXTS)).map(({ size, filler, odds }) =>
    odds.reduce(
      (text, [share, odd]) => {
        const at = Math.floor(share * Math.max(0, size - odd.length));
        return text.slice(0, at) + odd + text.slice(at + odd.length);
      },
      ''.padEnd(size, filler),
    ),
  );

const oddBytes = fc.oneof(
  fc.constantFrom<Uint8Array>(...ODD_BYTES),
  fc.constantFrom(...ODD_TEXTS).map((text) => Buffer.from(text)),
  fc.uint8Array({ maxLength: 4 }),
);

/** Odd parts go between characters, so that valid ones leave the bytes valid. */
export const anyBytes = (sizes: readonly number[] = SIZES): fc.Arbitrary<Buffer> =>
  layouts(sizes, oddBytes).map(({ size, filler, odds }) => {
    const bytes = Buffer.alloc(size, filler).fill('a', size - (size % Buffer.byteLength(filler)));
    return odds.reduce((whole, [share, odd]) => {
      let at = Math.floor(share * whole.length);
      while (((whole[at] ?? 0) & 0xc0) === 0x80) at++;
      return Buffer.concat([whole.subarray(0, at), odd, whole.subarray(at)]);
    }, bytes);
  });

/** The bytes lie at any offset, between others that would complete a truncated character, and are then overwritten. */
export async function checkDecoding(numRuns: number, sizes?: readonly number[]): Promise<void> {
  const property = fc.property(anyBytes(sizes), fc.nat(9), (bytes, offset) => {
    const around = Buffer.concat([Buffer.alloc(offset, 0xe2), bytes, Buffer.alloc(3, 0x82)]);
    const text = decodeText(around, offset, offset + bytes.length);
    around.fill(0);
    return text === bytes.toString('utf8');
  });
  await fc.assert(property, { numRuns });
}
