/**
 * Makes X.509 certificates (RFC 5280) for P-256 keys, with node:crypto alone: a certificate is a dozen fields in DER,
 * each a tag, a length and its content. The authority may have another kind of key. It revokes none.
 */
import { createHash, createPublicKey, generateKeyPairSync, type KeyObject, randomBytes, sign } from 'node:crypto';
import { isIP } from 'node:net';
import { groupsOf } from '../../formats/addresses.js';

/** The name and key of a certificate, or of its issuer. */
export interface Identity {
  readonly name: string;
  readonly key: KeyObject;
  /** The subject's attribute that has the name; the common name by default. */
  readonly attribute?: 'commonName' | 'organizationalUnit';
}

export interface Issuer extends Identity {
  /** As in the authority's own certificate, which another program may have made (issuer.ts). */
  readonly encoded?: { readonly name: Buffer; readonly keyIdentifier: Buffer | undefined };
}

export type Purpose = 'authority' | 'node' | 'client';

export interface Wish extends Identity {
  readonly purpose: Purpose;
  /** IP addresses and host names, for which a node may answer. */
  readonly hosts: readonly string[];
  readonly from: Date;
  readonly until: Date;
}

const OID = {
  ecdsaWithSha256: '2a8648ce3d040302',
  sha256WithRsa: '2a864886f70d01010b',
  ed25519: '2b6570',
  ed448: '2b6571',
  commonName: '550403',
  organizationalUnit: '55040b',
  subjectKeyIdentifier: '551d0e',
  keyUsage: '551d0f',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  authorityKeyIdentifier: '551d23',
  extendedKeyUsage: '551d25',
  serverAuth: '2b06010505070301',
  clientAuth: '2b06010505070302',
} as const;

const Tag = {
  BOOLEAN: 0x01,
  INTEGER: 0x02,
  BITS: 0x03,
  BYTES: 0x04,
  NULL: 0x05,
  OID: 0x06,
  UTF8: 0x0c,
  SHORT_TIME: 0x17,
  TIME: 0x18,
} as const;
const SEQUENCE = 0x30;
const SET = 0x31;
/** Tags of fields that have a number instead of a type: with fields inside, or with plain bytes. */
const inside = (number: number): number => 0xa0 + number;
const plain = (number: number): number => 0x80 + number;
const TRUE = Buffer.from([0xff]);
/** Key usages as bits, from the left. The first byte is the number of unused bits in the last one. */
const SIGNS_CERTIFICATES = Buffer.from([1, 0b0000_0110]);
const SIGNS_HANDSHAKES = Buffer.from([7, 0b1000_0000]);

export const freshKey = (): KeyObject => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;

/** By the type of the issuer's key: the signature's algorithm, and its hash unless the algorithm has its own. */
const SIGNATURES: Readonly<Record<string, readonly [algorithm: keyof typeof OID, hash: string | null]>> = {
  ec: ['ecdsaWithSha256', 'sha256'],
  rsa: ['sha256WithRsa', 'sha256'],
  ed25519: ['ed25519', null],
  ed448: ['ed448', null],
};

export const canSign = (key: KeyObject): boolean => String(key.asymmetricKeyType) in SIGNATURES;

/** The certificate as PEM, signed by `issuer`; an authority signs its own. */
export function certify(wish: Wish, issuer: Issuer): string {
  const [name, hash] = SIGNATURES[String(issuer.key.asymmetricKeyType)] ?? [];
  if (name === undefined) throw new RangeError(`a key of type ${issuer.key.asymmetricKeyType} cannot sign`);
  // RFC 4055, section 5: RSA has NULL for parameters.
  const algorithm = der(SEQUENCE, oid(name), ...(name === 'sha256WithRsa' ? [der(Tag.NULL)] : []));
  const content = der(
    SEQUENCE,
    der(inside(0), der(Tag.INTEGER, Buffer.from([2]))),
    der(Tag.INTEGER, serialNumber()),
    algorithm,
    issuer.encoded?.name ?? nameOf(issuer),
    der(SEQUENCE, time(wish.from), time(wish.until)),
    nameOf(wish),
    publicKeyOf(wish),
    der(inside(3), der(SEQUENCE, ...extensionsOf(wish, issuer))),
  );
  const signature = sign(hash, content, issuer.key);
  const certificate = der(SEQUENCE, content, algorithm, der(Tag.BITS, Buffer.from([0]), signature));
  const lines = certificate.toString('base64').match(/.{1,64}/g) ?? [];
  return ['-----BEGIN CERTIFICATE-----', ...lines, '-----END CERTIFICATE-----', ''].join('\n');
}

function extensionsOf(wish: Wish, issuer: Issuer): Buffer[] {
  const issuerKey = issuer.encoded?.keyIdentifier ?? keyIdentifierOf(issuer);
  const isAuthority = wish.purpose === 'authority';
  const signs = der(Tag.BITS, isAuthority ? SIGNS_CERTIFICATES : SIGNS_HANDSHAKES);
  const common = [
    extension('basicConstraints', true, der(SEQUENCE, ...(isAuthority ? [der(Tag.BOOLEAN, TRUE)] : []))),
    extension('keyUsage', true, signs),
    extension('subjectKeyIdentifier', false, der(Tag.BYTES, keyIdentifierOf(wish))),
    extension('authorityKeyIdentifier', false, der(SEQUENCE, der(plain(0), issuerKey))),
  ];
  if (isAuthority) return common;
  const uses = wish.purpose === 'node' ? [oid('serverAuth'), oid('clientAuth')] : [oid('clientAuth')];
  const names = wish.hosts.map(hostOf);
  return [
    ...common,
    extension('extendedKeyUsage', false, der(SEQUENCE, ...uses)),
    ...(names.length > 0 ? [extension('subjectAltName', false, der(SEQUENCE, ...names))] : []),
  ];
}

const extension = (name: keyof typeof OID, isCritical: boolean, value: Buffer): Buffer =>
  der(SEQUENCE, oid(name), ...(isCritical ? [der(Tag.BOOLEAN, TRUE)] : []), der(Tag.BYTES, value));

const hostOf = (host: string): Buffer =>
  isIP(host) === 0 ? der(plain(2), Buffer.from(host)) : der(plain(7), addressBytes(host));

function addressBytes(address: string): Buffer {
  if (isIP(address) === 4) return Buffer.from(address.split('.').map(Number));
  // The URL parser writes an IPv6 address without an IPv4 part.
  const groups = groupsOf(new URL(`http://[${address}]`).hostname.slice(1, -1));
  return Buffer.from(groups.map((group) => group.padStart(4, '0')).join(''), 'hex');
}

const nameOf = ({ name, attribute = 'commonName' }: Identity): Buffer =>
  der(SEQUENCE, der(SET, der(SEQUENCE, oid(attribute), der(Tag.UTF8, Buffer.from(name)))));

const publicKeyOf = ({ key }: Identity): Buffer => createPublicKey(key).export({ type: 'spki', format: 'der' });

const keyIdentifierOf = (identity: Identity): Buffer =>
  createHash('sha256').update(publicKeyOf(identity)).digest().subarray(0, 20);

/** Random, positive, and without a zero in front. */
function serialNumber(): Buffer {
  const bytes = randomBytes(16);
  bytes.writeUInt8((bytes.readUInt8(0) & 0x3f) | 0x40, 0);
  return bytes;
}

/** The year has two digits until 2049, and four later. */
function time(date: Date): Buffer {
  const digits = `${date.toISOString().replace(/[-:T]/g, '').slice(0, 14)}Z`;
  return date.getUTCFullYear() < 2050
    ? der(Tag.SHORT_TIME, Buffer.from(digits.slice(2)))
    : der(Tag.TIME, Buffer.from(digits));
}

const oid = (name: keyof typeof OID): Buffer => der(Tag.OID, Buffer.from(OID[name], 'hex'));

function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...size]), content]);
}
