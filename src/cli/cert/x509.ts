/**
 * Makes X.509 certificates (RFC 5280) for P-256 keys. @peculiar/asn1-x509 encodes them, and node:crypto signs, so the
 * authority may have another kind of key. It revokes none.
 */
import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto';
import { isIP } from 'node:net';
import { domainToASCII } from 'node:url';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';

/** The name and key of a certificate, or of its issuer. */
export interface Identity {
  readonly name: string;
  readonly key: KeyObject;
  /** The subject's attribute that has the name; the common name by default. */
  readonly attribute?: 'commonName' | 'organizationalUnit';
}

export interface Issuer extends Identity {
  /** As in the authority's own certificate, which another program may have made. */
  readonly encoded?: { readonly name: x509.Name; readonly keyIdentifier: ArrayBuffer | undefined };
}

export type Purpose = 'authority' | 'node' | 'client';

export interface Wish extends Identity {
  readonly purpose: Purpose;
  /** IP addresses and host names, for which a node may respond. */
  readonly hosts: readonly string[];
  readonly from: Date;
  readonly until: Date;
}

const ATTRIBUTES = { commonName: '2.5.4.3', organizationalUnit: '2.5.4.11' };

/** By the type of the issuer's key: the signature's algorithm, and its hash unless the algorithm has its own. */
const SIGNATURES: Readonly<
  Record<string, readonly [algorithm: Partial<x509.AlgorithmIdentifier>, hash: string | null]>
> = {
  ec: [{ algorithm: '1.2.840.10045.4.3.2' }, 'sha256'],
  // RFC 4055, section 5: RSA has NULL for parameters.
  rsa: [{ algorithm: '1.2.840.113549.1.1.11', parameters: null }, 'sha256'],
  ed25519: [{ algorithm: '1.3.101.112' }, null],
  ed448: [{ algorithm: '1.3.101.113' }, null],
};

export const freshKey = (): KeyObject => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;

export const canSign = (key: KeyObject): boolean => String(key.asymmetricKeyType) in SIGNATURES;

/** The certificate as PEM, signed by `issuer`; an authority signs its own. */
export function certify(wish: Wish, issuer: Issuer): string {
  const [algorithm, hash] = SIGNATURES[String(issuer.key.asymmetricKeyType)] ?? [];
  if (algorithm === undefined) throw new RangeError(`a key of type ${issuer.key.asymmetricKeyType} cannot sign`);
  const signatureAlgorithm = new x509.AlgorithmIdentifier(algorithm);
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: new Uint8Array(serialNumber()).buffer,
    signature: signatureAlgorithm,
    issuer: issuer.encoded?.name ?? nameOf(issuer),
    validity: new x509.Validity({ notBefore: wish.from, notAfter: wish.until }),
    subject: nameOf(wish),
    subjectPublicKeyInfo: AsnConvert.parse(publicKeyOf(wish), x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions(extensionsOf(wish, issuer)),
  });
  const signatureValue = new Uint8Array(sign(hash, derOf(tbsCertificate), issuer.key)).buffer;
  return new X509Certificate(
    derOf(new x509.Certificate({ tbsCertificate, signatureAlgorithm, signatureValue })),
  ).toString();
}

/** A new certificate must repeat its authority's name and key identifier (RFC 5280, 4.1.2.4 and 4.2.1.1). */
export function issuerOf(certificate: X509Certificate, key: KeyObject): Issuer {
  const { subject, extensions } = AsnConvert.parse(certificate.raw, x509.Certificate).tbsCertificate;
  const found = extensions?.find(({ extnID }) => extnID === x509.id_ce_subjectKeyIdentifier);
  const keyIdentifier = found && AsnConvert.parse(found.extnValue.buffer, x509.SubjectKeyIdentifier).buffer;
  return { name: certificate.subject, key, encoded: { name: subject, keyIdentifier } };
}

function extensionsOf(wish: Wish, issuer: Issuer): x509.Extension[] {
  const keyIdentifier = new x509.KeyIdentifier(issuer.encoded?.keyIdentifier ?? keyIdentifierOf(issuer));
  const isAuthority = wish.purpose === 'authority';
  const { keyCertSign, cRLSign, digitalSignature } = x509.KeyUsageFlags;
  const common = [
    extension(x509.id_ce_basicConstraints, true, new x509.BasicConstraints({ cA: isAuthority })),
    extension(x509.id_ce_keyUsage, true, new x509.KeyUsage(isAuthority ? keyCertSign | cRLSign : digitalSignature)),
    extension(x509.id_ce_subjectKeyIdentifier, false, new x509.SubjectKeyIdentifier(keyIdentifierOf(wish))),
    extension(x509.id_ce_authorityKeyIdentifier, false, new x509.AuthorityKeyIdentifier({ keyIdentifier })),
  ];
  if (isAuthority) return common;
  const uses = [...(wish.purpose === 'node' ? [x509.id_kp_serverAuth] : []), x509.id_kp_clientAuth];
  const names = new x509.SubjectAlternativeName(wish.hosts.map(hostOf));
  return [
    ...common,
    extension(x509.id_ce_extKeyUsage, false, new x509.ExtendedKeyUsage(uses)),
    ...(names.length > 0 ? [extension(x509.id_ce_subjectAltName, false, names)] : []),
  ];
}

const derOf = (value: object): Buffer => Buffer.from(AsnConvert.serialize(value));

const extension = (extnID: string, critical: boolean, value: object): x509.Extension =>
  new x509.Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });

function hostOf(host: string): x509.GeneralName {
  // A certificate has only ASCII names, and no zone of an address.
  if (isIP(host) === 0) return new x509.GeneralName({ dNSName: (/[^ -~]/.test(host) && domainToASCII(host)) || host });
  // The package misreads an IPv6 address with an IPv4 part. The URL parser writes it without one.
  return new x509.GeneralName({
    iPAddress: isIP(host) === 4 ? host : new URL(`http://[${host.replace(/%.*/, '')}]`).hostname.slice(1, -1),
  });
}

function nameOf({ name, attribute = 'commonName' }: Identity): x509.Name {
  const part = { type: ATTRIBUTES[attribute], value: new x509.AttributeValue({ utf8String: name }) };
  return new x509.Name([new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue(part)])]);
}

const publicKeyOf = ({ key }: Identity): Buffer => createPublicKey(key).export({ type: 'spki', format: 'der' });

const keyIdentifierOf = (identity: Identity): Buffer =>
  createHash('sha256').update(publicKeyOf(identity)).digest().subarray(0, 20);

/** Random, positive, and without a zero in front. */
function serialNumber(): Buffer {
  const bytes = randomBytes(16);
  bytes.writeUInt8((bytes.readUInt8(0) & 0x3f) | 0x40, 0);
  return bytes;
}
