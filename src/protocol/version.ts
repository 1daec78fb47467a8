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

const scratch = Buffer.alloc(HEX_DIGITS / 2);

/** Hot path of getEntry and of conditional writes: one string, no other allocation. */
export function readVersion(bytes: Buffer, at: number): Version {
  scratch.writeUInt32BE(bytes.readUInt32LE(at + 8), 0);
  scratch.writeUInt32BE(bytes.readUInt32LE(at + 4), 4);
  scratch.writeUInt32BE(bytes.readUInt32LE(at), 8);
  scratch.writeUInt16BE(bytes.readUInt16LE(at + 12), 12);
  return scratch.toString('hex') as Version;
}

export function writeVersion(bytes: Buffer, at: number, version: Version): void {
  scratch.write(version, 'hex');
  bytes.writeUInt32LE(scratch.readUInt32BE(8), at);
  bytes.writeUInt32LE(scratch.readUInt32BE(4), at + 4);
  bytes.writeUInt32LE(scratch.readUInt32BE(0), at + 8);
  bytes.writeUInt32LE(scratch.readUInt16BE(12), at + 12);
}
