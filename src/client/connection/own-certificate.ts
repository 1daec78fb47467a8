/** A client's own certificate, as issuers deliver and renew it. */
import type { X509Certificate } from 'node:crypto';

const CERTIFICATE = /^-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/gm;
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

const crypto = () => process.getBuiltinModule('node:crypto');

const chainIn = (pem: string): X509Certificate[] =>
  (pem.match(CERTIFICATE) ?? []).map((block) => new (crypto().X509Certificate)(block));

/** OpenSSL needs the key's certificate first. A chain that has none is left for OpenSSL to judge. */
export function ownFirst(cert: string, key: string): string {
  const [chain, privateKey] = [chainIn(cert), crypto().createPrivateKey(key)];
  const at = chain.findIndex((one) => one.checkPrivateKey(privateKey));
  return at <= 0 ? cert : [...chain.splice(at, 1), ...chain].join('');
}

/** Why every node would refuse the first certificate of this chain, whichever authorities it trusts. */
export function whyRefused(cert: string): string | undefined {
  const [own] = chainIn(cert);
  if (own === undefined) return undefined;
  if (own.keyUsage?.includes(CLIENT_AUTH) === false) return 'lacks the usage "client auth"';
  if (Date.parse(own.validTo) < Date.now()) return `expired at ${own.validTo}`;
  return Date.parse(own.validFrom) > Date.now() ? `is not valid before ${own.validFrom}` : undefined;
}
