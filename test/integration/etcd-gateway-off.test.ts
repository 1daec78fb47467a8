/** A `--registry` at which something responds that is not etcd's JSON gateway. */
// @module-tag slow
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { freePort } from '../../rig/ports.js';
import { openRegistry } from '../../src/daemon/index.js';
import { TestDaemon } from '../support/daemon.js';
import { isEtcdInstalled } from '../support/etcd.js';

const GATEWAY_OFF = /etcd 3\.\S+ has its JSON gateway off.*enable-grpc-gateway: true/s;

test.skipIf(!isEtcdInstalled)('a node names the gateway, and starts once it is on', { timeout: 120_000 }, async () => {
  using folder = scratch();
  const [client, peer, http] = [await freePort(), await freePort(), await freePort()].map(
    (port) => `127.0.0.1:${port}`,
  );
  const startEtcd = (more: object) => {
    const settings = {
      name: 'm',
      'data-dir': `${folder.path}/etcd`,
      'listen-client-urls': `http://${client}`,
      'advertise-client-urls': `http://${client}`,
      'listen-peer-urls': `http://${peer}`,
      'initial-advertise-peer-urls': `http://${peer}`,
      'initial-cluster': `m=http://${peer}`,
    };
    writeFileSync(`${folder.path}/etcd.json`, JSON.stringify({ ...settings, ...more }));
    const etcd = spawn('etcd', [`--config-file=${folder.path}/etcd.json`], { stdio: 'ignore' });
    const ended = once(etcd, 'exit');
    return {
      async [Symbol.asyncDispose]() {
        etcd.kill('SIGKILL');
        await ended;
      },
    };
  };
  const [registry, secret] = [`etcd:http://${client}`, `${folder.path}/secret`];
  writeFileSync(secret, 'the secret of this test', { mode: 0o600 });
  const words = [`--registry=${registry}`, `--secret-file=${secret}`, `--http=${http}`, '--workers=1'];
  await using node = await TestDaemon.launch([], folder.path, ...words);
  await node.event('registry-failed');
  {
    await using _etcd = startEtcd({ 'enable-grpc-gateway': false });
    await expect.poll(() => node.log.map(({ msg }) => msg).join('\n'), { timeout: 60_000 }).toMatch(GATEWAY_OFF);
    expect(await (await fetch(`http://${http}/readyz`)).text()).toMatch(GATEWAY_OFF);
    const environment = { HENGE_REGISTRY: registry, HENGE_SECRET_FILE: secret };
    expect((await henge(['doctor', `--seeds=${http}`], environment)).stdout).toMatch(GATEWAY_OFF);
  }
  await using _etcd = startEtcd({ 'enable-grpc-gateway': true });
  await node.ready();
});

const respond = (status: number, body: string): string =>
  `HTTP/1.1 ${status} X\r\nconnection: close\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
const NOT_ETCD = /not etcd's JSON gateway.*client URL of etcd/;

test.each([
  ['a missing page', respond(404, '404 page not found\n'), NOT_ETCD],
  ['a web site', respond(200, '<html>\n<body>Welcome'), NOT_ETCD],
  ['another API', respond(200, '{"ok":true}'), NOT_ETCD],
  ['an error of another API', respond(401, '{"message":"who are you?"}'), NOT_ETCD],
  ['a redirect', respond(302, ''), NOT_ETCD],
  ['another protocol', '-ERR unknown command\r\n', NOT_ETCD],
  ['an old etcd', respond(404, '{"etcdserver":"3.3.25"}'), /etcd 3.3.25 is too old/],
  ['a port with TLS', respond(400, 'Client sent an HTTP request to an HTTPS server.'), /Write https:/],
  ['a proxy whose etcd is down', respond(503, 'no upstream'), /range: HTTP status 503: no upstream$/],
])('%s is told from etcd', async (_, response, message) => {
  const server = createServer((socket) => socket.on('error', () => {}).once('data', () => socket.end(response)));
  const port = await freePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const registry = await openRegistry(`etcd:http://127.0.0.1:${port}`);
  onTestFinished(() => {
    registry.close();
    server.close();
  });
  await expect(registry.get('topology')).rejects.toThrow(message);
});
