/** Reads the certificates of `henge cert` with OpenSSL. */
import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { certify, freshKey, type Identity, type Wish } from '../../../src/cli/cert/x509.js';

const authority: Identity = { name: 'the authority', key: freshKey() };
const FROM = new Date('2026-01-02T03:04:05Z');

function made(changes: Partial<Wish>): X509Certificate {
  const until = new Date('2027-01-02T03:04:05Z');
  const wish = { name: 'a', key: freshKey(), purpose: 'node' as const, hosts: [], from: FROM, until, ...changes };
  return new X509Certificate(certify(wish, authority));
}

test('a certificate names its owner and issuer, and when it expires', () => {
  const key = freshKey();
  const certificate = made({ name: 'node é', key });
  expect(certificate.subject).toBe('CN=node é');
  expect(certificate.issuer).toBe('CN=the authority');
  expect(certificate.checkPrivateKey(key)).toBe(true);
  expect([certificate.validFrom, certificate.validTo]).toEqual([
    'Jan  2 03:04:05 2026 GMT',
    'Jan  2 03:04:05 2027 GMT',
  ]);
  expect(made({ until: new Date('2051-01-02T03:04:05Z') }).validTo).toBe('Jan  2 03:04:05 2051 GMT');
});

test('names are written in Punycode, and addresses without their zone', () => {
  const { subjectAltName } = made({ hosts: ['bücher.test', 'fe80::1%eth0'] });
  expect(subjectAltName).toBe('DNS:xn--bcher-kva.test, IP Address:FE80:0:0:0:0:0:0:1');
});

test('only an authority can sign others, and its own certificate signs itself', () => {
  const own = made({ ...authority, purpose: 'authority' });
  expect(own.ca).toBe(true);
  expect(own.verify(own.publicKey)).toBe(true);
  const node = made({});
  expect(node.ca).toBe(false);
  expect(node.checkIssued(own)).toBe(true);
  expect(node.verify(own.publicKey)).toBe(true);
  expect(node.verify(node.publicKey)).toBe(false);
});

test("a node's certificate is valid for all its addresses and names", () => {
  const many = Array.from({ length: 100 }, (_, index) => `host-${index}.example.com`);
  const certificate = made({ hosts: ['10.0.0.1', '::1', '2001:db8::5:0:7', 'fe80::', '::ffff:10.1.2.3', ...many] });
  for (const address of ['10.0.0.1', '::1', '2001:db8:0:0:0:5:0:7', 'fe80::', '::ffff:a01:203']) {
    expect([address, certificate.checkIP(address)]).toEqual([address, address]);
  }
  for (const host of many) expect(certificate.checkHost(host)).toBe(host);
  expect(certificate.checkIP('10.0.0.2')).toBeUndefined();
});

test("a client's certificate is not valid for a server", () => {
  expect(made({ purpose: 'client' }).keyUsage).toEqual(['1.3.6.1.5.5.7.3.2']);
  expect(made({}).keyUsage).toEqual(['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2']);
});
