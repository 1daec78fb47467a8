/** Certificates outside their dates, authorities of other programs, and what an operator sees of TLS errors. */
// @module-tag slow
import { execFileSync, spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { TestAuthority } from '../../rig/certificates.js';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';

const POLL_TIMEOUT = { timeout: 15_000, interval: 100 };
const endOf = (file: string): number => Date.parse(new X509Certificate(readFileSync(file)).validTo) / 1_000;
const expiry = (node: TestDaemon, kind = 'node'): Promise<number> =>
  node.metric(`henge_certificate_expiry_timestamp_seconds{certificate="${kind}"}`);

test('a certificate replaces a good one only while it is valid', async () => {
  using folder = scratch();
  const authority = new TestAuthority(folder.path);
  const files = authority.issue('a', { endsInMs: 3_600_000 });
  const good = endOf(files.cert);
  await using node = await TestDaemon.start(folder.path, ...authority.wordsFor(files));
  expect([await expiry(node), await expiry(node, 'authority')]).toEqual([good, endOf(authority.file)]);

  const { stdout } = await henge(['status', `--seeds=${node.address}`, `--tls-ca=${authority.file}`, '--deadline=10s']);
  expect(stdout).toContain('the certificate in --tls-cert expires at');

  authority.issue('a', { endsInMs: -1_000 });
  node.signal('SIGHUP');
  await expect.poll(() => JSON.stringify(node.log), POLL_TIMEOUT).toMatch(/certificate-not-renewed.*expired at/);
  await using client = await Henge.connect({ seeds: node.address, tls: { ca: readFileSync(authority.file) } });
  expect(await client.get('key')).toBeUndefined();
  expect(await expiry(node)).toBe(good);

  authority.issue('a', { beginsInMs: 3_000 });
  node.signal('SIGHUP');
  await expect.poll(() => JSON.stringify(node.log), POLL_TIMEOUT).toContain('not valid before');
  await expect.poll(() => expiry(node), POLL_TIMEOUT).toBe(endOf(files.cert));
});

test('a node is not ready while its certificate has expired', async () => {
  using folder = scratch();
  const authority = new TestAuthority(folder.path);
  const words = authority.wordsFor(authority.issue('a', { endsInMs: -1_000 }));
  await using node = await TestDaemon.start(folder.path, ...words);
  const response = await fetch(`${node.http}/readyz`);
  expect([response.status, await response.text()]).toEqual([503, expect.stringContaining('certificate expired at')]);
  authority.issue('a');
  node.signal('SIGHUP');
  await expect.poll(async () => (await fetch(`${node.http}/readyz`)).status, POLL_TIMEOUT).toBe(200);
});

test('henge status gives the TLS error that keeps a node from joining', async () => {
  using folder = scratch();
  const authority = new TestAuthority(folder.path);
  const places = {
    a: { words: authority.wordsFor(authority.issue('a')) },
    b: { words: authority.wordsFor(new TestAuthority(folder.path, 'other').issue('b')) },
  };
  await using cluster = await TestCluster.startIn(places, 'a');
  await cluster.startNode('b');
  const words = ['status', `--seeds=${cluster.node('a').address}`, `--tls-ca=${authority.file}`];
  await expect
    .poll(async () => (await henge(words)).stdout, POLL_TIMEOUT)
    .toMatch(/b cannot join: .* \(TLS: .*(issuer|unknown ca).*certificates/);
});

const hasOpenssl = spawnSync('openssl', ['version']).status === 0;
if (!hasOpenssl) console.warn('skipped: authorities made by openssl, which is not installed');

test.skipIf(!hasOpenssl).each(['rsa:2048', 'ed25519', 'ec -pkeyopt ec_paramgen_curve:P-384'])(
  'henge cert signs with an authority that openssl made with -newkey %s',
  async (key) => {
    using folder = scratch();
    const openssl = (words: string): string =>
      execFileSync('openssl', words.split(' '), { cwd: folder.path, encoding: 'utf8', stdio: 'pipe' });
    const subject = '/DC=org/C=DE/O=Müller+OU=東京/emailAddress=a@example.org/CN=Root';
    openssl(`req -x509 -newkey ${key} -nodes -keyout ca.key -out ca.crt -utf8 -multivalue-rdn -subj ${subject}`);
    expect(await henge(['cert', 'a', `--dir=${folder.path}`])).toMatchObject({ status: 0 });
    expect(openssl('verify -CAfile ca.crt -purpose sslserver a.crt')).toBe('a.crt: OK\n');
  },
);
