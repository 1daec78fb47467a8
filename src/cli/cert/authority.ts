/** Issues keys and certificates as PEM, for `henge cert` and `henge init`. It reads and writes no files. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { Failure } from '../command.js';
import { canSign, certify, freshKey, type Issuer, issuerOf, type Wish } from './x509.js';

export const DAYS_DEFAULT = '825';
export const AUTHORITY_DAYS = 3_650;
const DAY_MS = 86_400_000;
/** Certificates are valid from this long ago, because clocks of other machines may be behind. */
const EARLIER_MS = 3_600_000;
/** Names in every node's certificate, for clients on the node's own machine and for `--tls-name`. */
const USUAL_HOSTS = ['henge', 'localhost', '127.0.0.1', '::1'];

export interface Order extends Pick<Wish, 'name' | 'attribute' | 'purpose' | 'hosts'> {
  readonly days: number;
}

export interface KeyPair {
  readonly key: string;
  readonly certificate: string;
}

export const nodeHosts = (name: string, hosts: readonly string[]): readonly string[] => [
  ...new Set([...hosts, name, ...USUAL_HOSTS]),
];

/** Makes a key and its certificate. Without an `authority` the certificate signs itself. */
export function issue(order: Order, authority?: Issuer): KeyPair & { readonly until: Date } {
  const key = freshKey();
  const from = new Date(Date.now() - EARLIER_MS);
  const until = new Date(Date.now() + order.days * DAY_MS);
  // Every authority needs a name of its own, or one could be mistaken for another.
  const name = authority === undefined ? `Henge authority of ${from.toISOString()}` : order.name;
  const certificate = certify({ ...order, name, key, from, until }, authority ?? { name, key });
  return { key: key.export({ type: 'pkcs8', format: 'pem' }).toString(), certificate, until };
}

/** Checks that an authority can sign. `path` names its two files, without their endings. @throws Failure */
export function authorityOf(pair: KeyPair, path: string): Issuer {
  const certificate = new X509Certificate(pair.certificate);
  const key = createPrivateKey(pair.key);
  if (!certificate.checkPrivateKey(key)) throw new Failure(`${path}.key is not the key of ${path}.crt.`);
  if (!canSign(key)) {
    throw new Failure(`${path}.key is of type ${key.asymmetricKeyType}: use an EC, RSA, Ed25519 or Ed448 authority.`);
  }
  if (Date.parse(certificate.validTo) < Date.now()) throw new Failure(`${path}.crt expired on ${certificate.validTo}.`);
  return issuerOf(certificate, key);
}
