/** Reads a node's TLS files as issuers deliver them, into the form that OpenSSL needs on every port. */

import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto';
import { getSystemErrorMap } from 'node:util';
import { certificatesIn, plainPem } from '../../formats/pem.js';
import { reasonOf } from '../../protocol/index.js';
import type { CertificateFiles, CertificatePems } from '../../store/index.js';
import { readWatched } from '../../system/text-files.js';

/** Nine times a bundle of all public authorities. Parsing it blocks the node. */
const FILE_BYTES_MAX = 2 * 2 ** 20;
/** The extended key usages that a node needs, with their encoding in DER. */
export const NODE_USAGES = [
  { name: 'server auth', id: '1.3.6.1.5.5.7.3.1', der: '06082b06010505070301' },
  { name: 'client auth', id: '1.3.6.1.5.5.7.3.2', der: '06082b06010505070302' },
] as const;

/** A certificate without a list of usages allows all. */
export const allows = ({ keyUsage }: X509Certificate, id: string): boolean => keyUsage?.includes(id) ?? true;

/** @throws Error that names the file and the cause */
export function readCertificateFiles(files: CertificateFiles): CertificatePems {
  const chain = parseFile(files.certificate, wholeCertificatesIn);
  const key = parseFile(files.key, keyIn);
  const own = chain.find((one) => one.checkPrivateKey(key));
  if (own === undefined) throw new Error(`${files.key} is not the key of ${files.certificate}`);
  return {
    // Some issuers deliver a chain with the root first.
    cert: [own, ...chain.filter((one) => one !== own)].join(''),
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
    ca: parseFile(files.authorities, withAnchors),
  };
}

function parseFile<T>(path: string, parse: (pem: string) => T): T {
  try {
    return parse(plainPem(readWatched(path, FILE_BYTES_MAX)));
  } catch (cause) {
    const [, ofSystem] = getSystemErrorMap().get((cause as NodeJS.ErrnoException).errno ?? 0) ?? [];
    if (ofSystem === undefined) throw new Error(`${path} cannot be used: ${reasonOf(cause)}`);
    throw new Error(`${path} cannot be read: ${ofSystem.charAt(0).toUpperCase()}${ofSystem.slice(1)}`);
  }
}

function keyIn(pem: string): KeyObject {
  if (!pem.includes('PRIVATE KEY-----')) throw new Error('it has no private key');
  if (/^(-----BEGIN |Proc-Type: 4,)ENCRYPTED/m.test(pem))
    throw new Error('it has a passphrase; remove that with openssl pkey');
  return createPrivateKey(pem);
}

function wholeCertificatesIn(pem: string): X509Certificate[] {
  const found = certificatesIn(pem);
  const begun = pem.match(/^-----BEGIN [A-Z0-9 ]*CERTIFICATE-----$/gm) ?? [];
  if (found.length < begun.length) throw new Error('a certificate in it is cut off');
  if (found.length === 0) throw new Error('it has no certificate');
  return found;
}

/**
 * OpenSSL follows a chain up to a root, but Vault and cert-manager may deliver an intermediate authority alone. Such a
 * one is marked as trusted, as by `openssl x509 -addtrust`. Node's TLS server has no option for that.
 */
function withAnchors(pem: string): string {
  const authorities = wholeCertificatesIn(pem);
  // The file's own marks may also forbid a use.
  if (pem.includes('BEGIN TRUSTED')) return pem;
  const subjects = new Set(authorities.map(({ subject }) => subject));
  return authorities.map((one) => (one.ca && !subjects.has(one.issuer) ? asTrusted(one) : one.toString())).join('');
}

function asTrusted(authority: X509Certificate): string {
  const sequence = (content: Buffer): Buffer => Buffer.concat([Buffer.of(0x30, content.length), content]);
  const usages = NODE_USAGES.filter(({ id }) => allows(authority, id)).map(({ der }) => Buffer.from(der, 'hex'));
  const body = Buffer.concat([authority.raw, sequence(sequence(Buffer.concat(usages)))]).toString('base64');
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${body.replace(/.{1,64}/g, '$&\n')}-----END TRUSTED CERTIFICATE-----\n`;
}
