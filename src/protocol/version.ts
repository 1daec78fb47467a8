/**
 * A version as text: 28 hex digits, big-endian, in the order in which versions are compared (epoch, milliseconds,
 * counter, node), so that comparing the strings compares the versions. On the wire it is 16 little-endian bytes
 * (spec.ts).
 */

declare const versionBrand: unique symbol;

/**
 * The time and the node of an item's last write. Opaque; of two versions of a key the greater string is the newer
 * write.
 */
export type Version = string & { readonly [versionBrand]: 'Version' };

const HEX_DIGITS = 28;
const HEX_PATTERN = /^[0-9a-f]{28}$/;

/** Whether a text from outside, such as a header, has the form of a version. */
export const isVersion = (text: unknown): text is Version => typeof text === 'string' && HEX_PATTERN.test(text);

const NO_EPOCH = '00000000';
const NODE_AT = 24;

/** Whether a write with this version has left its key in doubt (native/store/provisional.h). */
export const isProvisional = (version: Version): boolean =>
  version.startsWith(NO_EPOCH) || version.charAt(NODE_AT) >= '8';

/** The wire offset of each pair of hex digits. */
const PLACES = [11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0, 13, 12];
const WIRE_BYTES = 16;
const DIGITS = Buffer.from('0123456789abcdef');
const codes = Array.from({ length: HEX_DIGITS }, () => 0);

/** Hot path of misses and of getEntry: one string, no other allocation. Buffer's hex takes twice as long. */
export function readVersion(bytes: Buffer, at: number): Version {
  if (at + PLACES.length > bytes.length) throw new RangeError(`${bytes.length} bytes have no version at ${at}`);
  for (let index = 0; index < PLACES.length; index++) {
    const byte = bytes[at + (PLACES[index] as number)] as number;
    codes[2 * index] = DIGITS[byte >> 4] as number;
    codes[2 * index + 1] = DIGITS[byte & 15] as number;
  }
  return String.fromCharCode(...codes) as Version;
}

export function writeVersion(bytes: Buffer, at: number, version: Version): void {
  bytes.writeUInt16LE(0, at + WIRE_BYTES - 2);
  for (let index = 0; index < PLACES.length; index++)
    bytes[at + (PLACES[index] as number)] = (digitAt(version, 2 * index) << 4) | digitAt(version, 2 * index + 1);
}

/** The low four bits of a to f count from 1. */
function digitAt(text: string, at: number): number {
  const code = text.charCodeAt(at);
  return (code & 15) + 9 * (code >> 6);
}
