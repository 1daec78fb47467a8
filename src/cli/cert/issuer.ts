/**
 * Reads what a new certificate must repeat, byte for byte, from its authority's certificate: the name and the key
 * identifier (RFC 5280, 4.1.2.4 and 4.2.1.1). node:crypto gives the first only as text, and the second not at all.
 */
import type { KeyObject, X509Certificate } from 'node:crypto';
import type { Issuer } from './x509.js';

const VERSION_TAG = 0xa0;
const EXTENSIONS_TAG = 0xa3;
const SUBJECT_KEY_IDENTIFIER = Buffer.from('551d0e', 'hex');
/** The subject follows the serial number, the algorithm, the issuer and the validity. */
const SUBJECT_INDEX = 4;

interface Field {
  readonly whole: Buffer;
  readonly content: Buffer;
}

export function issuerOf(certificate: X509Certificate, key: KeyObject): Issuer {
  const [signed] = inside(fieldsOf(certificate.raw)[0]);
  const fields = inside(signed).filter(({ whole }) => whole[0] !== VERSION_TAG);
  const [extensions] = inside(fields.find(({ whole }) => whole[0] === EXTENSIONS_TAG));
  const identifier = inside(extensions)
    .map(inside)
    .find(([oid]) => oid?.content.equals(SUBJECT_KEY_IDENTIFIER));
  const encoded = {
    name: (fields[SUBJECT_INDEX] as Field).whole,
    keyIdentifier: inside(identifier?.at(-1))[0]?.content,
  };
  return { name: certificate.subject, key, encoded };
}

const inside = (field: Field | undefined): Field[] => (field === undefined ? [] : fieldsOf(field.content));

/** Splits DER, which OpenSSL has checked, into its fields: each is a tag, a length and the content. */
function fieldsOf(bytes: Buffer): Field[] {
  const fields: Field[] = [];
  for (let at = 0; at < bytes.length; ) {
    const first = bytes.readUInt8(at + 1);
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + lengthBytes;
    const end = start + (lengthBytes === 0 ? first : bytes.readUIntBE(at + 2, lengthBytes));
    fields.push({ whole: bytes.subarray(at, end), content: bytes.subarray(start, end) });
    at = end;
  }
  return fields;
}
