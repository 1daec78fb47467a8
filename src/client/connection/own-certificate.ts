/** A client's own certificate, as issuers deliver and renew it. */
import type { X509Certificate } from 'node:crypto';
import { allows, CLIENT_AUTH } from './usages.js';

const CERTIFICATE = /^-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/gm;

const crypto = () => process.getBuiltinModule('node:crypto');

export const chainIn = (pem: string): X509Certificate[] =>
  (pem.match(CERTIFICATE) ?? []).map((block) => new (crypto().X509Certificate)(block));

/** OpenSSL needs the key's certificate first. A chain that has none is left for OpenSSL to judge. */
export function ownFirst(cert: string, key: string): string {
  const blocks: string[] = cert.match(CERTIFICATE) ?? [];
  const chain = chainIn(cert);
  const privateKey = crypto().createPrivateKey(key);
  const at = chain.findIndex((one) => one.checkPrivateKey(privateKey));
  return at <= 0 ? cert : [...blocks.splice(at, 1), ...blocks, ''].join('\n');
}

/** Whether the first certificate of this chain, or its issuer there, lacks the usage "client auth". */
export function isForServersOnly(cert: string): boolean {
  const [own, ...others] = chainIn(cert);
  if (own === undefined) return false;
  const issuers = others.filter(({ subject }) => subject === own.issuer);
  return !allows(own, CLIENT_AUTH) || (issuers.length > 0 && !issuers.some((one) => allows(one, CLIENT_AUTH)));
}

/** Why every node would refuse the first certificate of this chain, whichever authorities it trusts. */
export function whyRefused(cert: string): string | undefined {
  const [own] = chainIn(cert);
  if (own === undefined) return undefined;
  if (isForServersOnly(cert)) return 'lacks the usage "client auth"';
  if (Date.parse(own.validTo) < Date.now()) return `expired at ${own.validTo}`;
  return Date.parse(own.validFrom) > Date.now() ? `is not valid before ${own.validFrom}` : undefined;
}
