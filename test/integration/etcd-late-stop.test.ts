/** A stopping node closes its arena before its lease, and the registry goes on telling it of changes meanwhile. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { Etcd } from '../../rig/etcd.js';
import { TestCluster } from '../support/cluster.js';
import { isEtcdInstalled } from '../support/etcd.js';

const LATE_MS = 300;

/** Passes everything on to etcd, and holds back its responses to the end of a lease. */
async function proxyTo(etcd: Etcd): Promise<string> {
  const server = createServer((node) => {
    const upstream = connect(Number(new URL(etcd.url).port), '127.0.0.1');
    node.on('data', (bytes) => {
      if (!bytes.includes('/revoke')) return;
      node.cork();
      setTimeout(() => node.uncork(), LATE_MS);
    });
    node.on('error', () => upstream.destroy()).pipe(upstream);
    upstream.on('error', () => node.destroy()).pipe(node);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('a node that hears of the end of its own lease still exits with 0', async ({ skip }) => {
  skip(!isEtcdInstalled, 'etcd is not installed');
  await using etcd = await Etcd.start();
  await using cluster = await TestCluster.start('a', `--registry=etcd:${await proxyTo(etcd)}`, '--rf=1', '--workers=1');
  expect(await cluster.node('a').stop()).toBe(0);
});
