/** Which renewals a node takes, and why it refuses the others. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { TestAuthority } from '../../../rig/certificates.js';
import { scratch } from '../../../rig/folders.js';
import { Certificates, loadConfig, silentLog } from '../../../src/daemon/index.js';

const folder = scratch();
afterAll(() => folder[Symbol.dispose]());
const root = new TestAuthority(folder.path);
const team = new TestAuthority(folder.path, 'team', undefined, root);
const { cert, key } = root.issue('node');
const text = (path: string) => readFileSync(path, 'utf8');
const edit = (path: string, change: (pem: string) => string | Buffer) => writeFileSync(path, change(text(path)));

function renewed(change: (certificates: Certificates) => unknown, first = root, trusted = root) {
  first.issue('node');
  const { config } = loadConfig({ flags: { tlsCert: cert, tlsKey: key, tlsCa: trusted.file }, environment: {} });
  const certificates = Certificates.of(config, silentLog()) as Certificates;
  const before = certificates.read();
  change(certificates);
  certificates.renew();
  certificates.close();
  return { ...certificates.state, isTaken: certificates.read() !== before };
}

test.each<[string, (own: string) => string]>([
  ['in order', (own) => own + text(team.file)],
  ['with the root first', (own) => text(root.file) + text(team.file) + own],
  ['joined without a line end', (own) => own.trim() + text(team.file)],
  ['with its key and notes', (own) => `Bag Attributes\n${text(key)}${own}${text(team.file)}`],
  ['pasted', (own) => (own + text(team.file)).replace(/^/gm, '\n  ').replaceAll(' ', '\u00a0')],
])('a chain %s is taken', (_, chainOf) => {
  expect(renewed(() => edit(team.issue('node').cert, chainOf))).toMatchObject({ isTaken: true, whyUnfit: undefined });
});

const LOCKED = { type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'secret' } as const;

test.each<[string, () => unknown]>([
  ['append the intermediate', () => team.issue('node')],
  ['lacks the usage "server auth"', () => root.issue('node', { purpose: 'client' })],
  ['lacks the usage "client auth"', () => root.issueForServer('node')],
  ['no longer names 127.0.0.1', () => root.issue('node', { hosts: ['other'] })],
  ['is not the key', () => edit(key, () => text(root.issue('other').key))],
  ['passphrase', () => edit(key, (pem) => createPrivateKey(pem).export(LOCKED))],
  ['convert DER', () => edit(cert, (pem) => new X509Certificate(pem).raw)],
  ['base64 -d', () => edit(cert, btoa)],
  ['cut off', () => edit(cert, (pem) => pem + pem.slice(0, 99))],
  ['line breaks', () => edit(cert, (pem) => pem.replaceAll('\n', ' '))],
])('a renewal is refused with the words: %s', (cause, change) => {
  expect(renewed(change)).toMatchObject({ isTaken: false, whyNotRenewed: expect.stringContaining(cause) });
});

test('a renewal must keep every host to which clients are sent', () => {
  const { whyNotRenewed } = renewed((certificates) => {
    root.issue('node', { hosts: ['127.0.0.1', 'cluster-port'] });
    certificates.renew();
    certificates.advertisedHosts = ['127.0.0.1', 'cluster-port'];
    root.issue('node', { hosts: ['127.0.0.1'] });
  });
  expect(whyNotRenewed).toContain('no longer names cluster-port, at which clients reach this node');
});

test('trust in an intermediate authority does not extend to its root', () => {
  expect(renewed(() => root.issue('node'), team, team)).toMatchObject({ isTaken: false, whyUnfit: undefined });
});

test('a node that has started with an unfit certificate warns, and still renews it', () => {
  expect(renewed(() => team.issue('node'), team)).toMatchObject({ isTaken: true, whyUnfit: expect.any(String) });
});

function servesAlone(certificates: Certificates): void {
  certificates.hasPeers = () => false;
  root.issueForServer('node');
  certificates.renew();
}

test('a node without peers needs no "client auth", and warns when it gets a peer', () => {
  expect(renewed(servesAlone)).toMatchObject({ isTaken: true, whyUnfit: undefined });
  const joined = renewed((certificates) => {
    servesAlone(certificates);
    certificates.hasPeers = () => true;
  });
  expect(joined.whyUnfit).toContain('lacks the usage "client auth"');
});

test.each<[string, () => unknown]>([
  ['append the intermediate', () => team.issueForServer('node')],
  ['lacks the usage "server auth"', () => root.issue('node', { purpose: 'client' })],
  ['no longer names 127.0.0.1', () => root.issueForServer('node', { hosts: ['other'] })],
])('a node without peers still refuses what fails its clients: %s', (cause, change) => {
  const { whyNotRenewed } = renewed((certificates) => {
    servesAlone(certificates);
    change();
  });
  expect(whyNotRenewed).toContain(cause);
});
