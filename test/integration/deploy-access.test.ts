/**
 * Starts nodes with the settings in deploy/ and those of `henge init`, and visits every port and route with and without
 * credentials. Only addresses, sizes and the place of the registry are the test's own.
 */
// @module-tag slow
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { type IncomingMessage, request as plainRequest } from 'node:http';
import { type RequestOptions, request as tlsRequest } from 'node:https';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { pemOf, TestAuthority } from '../../rig/certificates.js';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { Node, SMALL } from '../../rig/node.js';
import { MAIN } from '../../rig/paths.js';
import { freeAddress } from '../../rig/ports.js';
import { Henge } from '../../src/index.js';
import { podOf, render, set, statefulSetIn } from '../support/chart.js';
import { isEtcdInstalled } from '../support/etcd.js';
import { hasKubernetes } from '../support/kubernetes.js';

const LONG = { timeout: 180_000 };
const KEY = 'card:4111';
/** A node takes only the first for a local caller. */
const SOURCES = ['127.0.0.1', '127.0.0.2'];
const PROBES = ['GET /livez', 'GET /readyz'];
const RECORDED = readFileSync('test/surface/cluster.txt', 'utf8').matchAll(/^route (\w+ \S+)/gm);
const ROUTES = [...new Set([...RECORDED].map(([, route = '']) => route)), 'GET /v1/regions', 'GET /v1/slots'].sort();
/** The routes that are neither keys nor commands. */
const FIGURES = ROUTES.filter((route) => /^GET (?!\/v1\/(cache|usage|explain))/.test(route));

const { services } = parse(readFileSync('deploy/container/compose.yaml', 'utf8'), { merge: true });
const endsOf = (address: string) => ({ host: '127.0.0.1', port: Number(address.split(':').at(-1)) });

interface Credentials {
  readonly tls: { readonly ca: Buffer; readonly cert?: Buffer; readonly key?: Buffer; readonly servername: string };
  readonly login?: { readonly user: string; readonly password: string };
}

async function ask(route: string, options: RequestOptions): Promise<{ status: number; body: string }> {
  const [method, path] = route.split(' ');
  const usual = { method, path, agent: false, headers: { 'x-henge-operator': '1' } };
  const request = (options.ca ? tlsRequest : plainRequest)({ ...usual, ...options });
  const [response] = (await once(request.end(), 'response')) as [IncomingMessage];
  return { status: response.statusCode ?? 0, body: await text(response) };
}

/** Resolves to the first reply to a Redis command, or to nothing if the connection ends before. */
function replyOn(socket: Socket): Promise<string> {
  return new Promise<string>((resolve) => {
    socket.on('error', () => {}).on('close', () => resolve(''));
    socket.once('data', (bytes) => resolve(String(bytes))).write(`GET ${KEY}\r\n`);
  }).finally(() => socket.destroy());
}

/** `open` are the routes that plain HTTP may use. */
async function expectGuarded(node: Node, { tls, login }: Credentials, open = PROBES): Promise<void> {
  const seeds = { seeds: node.address, deadlineMs: 30_000, connectDeadlineMs: 30_000 };
  await using app = await Henge.connect({ ...seeds, tls, ...login });
  await app.set(KEY, 'private');
  await Promise.all(Array.from({ length: 1_000 }, () => app.get(KEY)));
  using folder = scratch();
  const known = { ca: tls.ca, servername: tls.servername };
  const foreign = { ...known, ...pemOf(new TestAuthority(folder.path).issue('app', { purpose: 'client' })) };

  for (const way of [undefined, known, foreign]) {
    const stranger = Henge.connect({ ...seeds, connectDeadlineMs: 2_000, ...(way && { tls: way }) });
    await expect(stranger).rejects.toMatchObject({ code: 'PROTOCOL' });
    for (const localAddress of SOURCES) {
      const served: string[] = [];
      for (const route of ROUTES) {
        const { status, body } = await ask(route, { ...endsOf(node.http), localAddress, ...way });
        if (status !== 401 && status !== 403) served.push(route);
        expect(body, route).not.toContain('card:');
      }
      expect(served).toEqual(way ? PROBES : open);
      if (!node.words.some((word) => word.startsWith('--redis'))) continue;
      const ends = { ...endsOf(node.redis), localAddress };
      expect(await replyOn(way ? connectTls({ ...ends, ...way }) : connect(ends))).not.toMatch(/^\$/);
    }
  }

  const proven = { ...endsOf(node.http), ...tls, ...(login && { auth: `${login.user}:${login.password}` }) };
  expect(await ask(`GET /v1/cache/${KEY}`, proven)).toEqual({ status: 200, body: 'private' });
  expect((await ask('GET /metrics', proven)).body).toContain('henge_up 1');
  await expect.poll(async () => (await ask('GET /readyz', endsOf(node.http))).status, LONG).toBe(200);
  expect(await henge(['healthcheck', String(node.pid)])).toMatchObject({ status: 0 });
}

/** Runs the script of the service `identity`, without the changes of owners, which need root. */
function makeIdentity(folder: string): Credentials {
  const [own, ofEtcd] = [join(folder, 'identity'), join(folder, 'etcd-identity')];
  for (const path of [own, ofEtcd]) mkdirSync(path);
  const script = services.identity.command[0].replace(/^find .*/gm, '').replace('/etcd-identity', ofEtcd);
  execFileSync('sh', ['-ec', `henge() { '${process.execPath}' '${MAIN}' "$@"; }\n${script}`], { cwd: own });
  const read = (name: string): Buffer => readFileSync(join(own, name));
  return { tls: { ca: read('ca.crt'), cert: read('app.crt'), key: read('app.key'), servername: 'henge' } };
}

/** Starts a node with a container's variables, and with its volumes in `folder`. */
async function startContainer(folder: string, variables: Record<string, string | undefined>, registry?: string) {
  const kept = Object.entries(variables).flatMap(([name, value]) =>
    value === undefined || /ADVERTISE|QUOTA/.test(name) ? [] : [[name, value.replace(/^\//, `${folder}/`)]],
  );
  const redis = variables.HENGE_REDIS ? ['--redis=127.0.0.1:0'] : [];
  const words = [...SMALL, ...redis, `--registry=${registry ?? `dir:${folder}/registry`}`];
  const node = await Node.create('a', { words, environment: Object.fromEntries(kept) });
  onTestFinished(() => node.kill());
  await node.start();
  return node;
}

test('the list of routes has keys and commands', () => {
  expect(ROUTES).toEqual(expect.arrayContaining(['DELETE /v1/cache/key', 'POST /v1/rebalance/pause', ...PROBES]));
});

test.for(['a', 'b', 'c'])('the service %s of compose.yaml', LONG, async (service) => {
  using folder = scratch();
  const credentials = makeIdentity(folder.path);
  await using node = await startContainer(folder.path, services[service].environment);
  await expectGuarded(node, credentials, service === 'a' ? FIGURES : PROBES);
});

test.skipIf(!isEtcdInstalled)('the etcd of compose.yaml serves the nodes, and no stranger', LONG, async () => {
  using folder = scratch();
  const { tls } = makeIdentity(folder.path);
  const [address, peer] = [await freeAddress(), await freeAddress()];
  const own = (line: string): string =>
    line.replace(/(0\.0\.0\.0|etcd):2379/g, address).replaceAll(' /etcd-', ` ${folder.path}/etcd-`);
  const [, ...words] = own(services.etcd.command).trim().split(/\s+/);
  const etcd = spawn('etcd', [...words, `--listen-peer-urls=http://${peer}`], { stdio: 'ignore' });
  const ended = once(etcd, 'exit');
  await using _stop = { [Symbol.asyncDispose]: async () => void (etcd.kill('SIGKILL') && (await ended)) };
  const status = (options: RequestOptions) => ask('POST /v3/maintenance/status', { ...endsOf(address), ...options });
  const named = { ca: tls.ca, servername: 'etcd' };
  await expect.poll(() => status({ ...tls, ...named }), LONG).toMatchObject({ status: 200 });

  const { environment } = services.a;
  await using _node = await startContainer(folder.path, environment, own(environment.HENGE_REGISTRY));
  for (const stranger of [{}, named])
    expect(await status(stranger).catch(() => ({}))).not.toHaveProperty('status', 200);
});

test('the manifests in deploy/kubernetes', LONG, async () => {
  using folder = scratch();
  const credentials = makeIdentity(folder.path);
  const { variables } = podOf(statefulSetIn(readFileSync('deploy/kubernetes/henge.yaml', 'utf8')));
  await using node = await startContainer(folder.path, variables);
  await expectGuarded(node, credentials);

  // The ServiceMonitor scrapes with the files of a Secret.
  const [{ scheme, tlsConfig }] = parse(readFileSync('deploy/kubernetes/monitor.yaml', 'utf8')).spec.endpoints;
  const secrets = [tlsConfig.ca.secret, tlsConfig.cert.secret, tlsConfig.keySecret];
  const [ca, cert, key] = secrets.map((secret) => readFileSync(join(folder.path, 'identity', secret.key)));
  const scrape = await ask('GET /metrics', { ...endsOf(node.http), ca, cert, key, servername: tlsConfig.serverName });
  expect([scheme, scrape.status]).toEqual(['https', 200]);
});

test.skipIf(!hasKubernetes).for([
  { values: set('redis=true'), open: PROBES },
  { values: ['--values=deploy/helm/small.yaml'], open: PROBES },
  { values: set('settings.trustLocal=none', 'settings.insecure=true'), open: FIGURES },
])('the chart with $values', LONG, async ({ values, open }) => {
  using folder = scratch();
  const credentials = makeIdentity(folder.path);
  await using node = await startContainer(folder.path, podOf(statefulSetIn(render(...values))).variables);
  await expectGuarded(node, credentials, open);
});

test('a machine of henge init, which demands a password', LONG, async () => {
  using folder = scratch();
  const { stdout } = await henge(['init', 'a=127.0.0.1', '--redis', '--json', '--dir', join(folder.path, 'all')]);
  const { username: user, password } = new URL(JSON.parse(stdout).url);
  const home = join(folder.path, 'a');
  cpSync(join(folder.path, 'all/a'), home, { recursive: true });
  const words = [`--config=${home}/henge.yaml`, `--registry=dir:${home}/registry`, '--redis=127.0.0.1:0', ...SMALL];
  await using node = await Node.create('a', { words });
  await node.start();
  const tls = { ca: readFileSync(join(home, 'ca.crt')), servername: 'henge' };
  await expectGuarded(node, { tls, login: { user, password } });
});

test('dev.yaml demands nothing, and so publishes its ports to this machine only', () => {
  const { ports } = parse(readFileSync('deploy/container/dev.yaml', 'utf8')).services.dev;
  expect(ports).toEqual([1, 2, 3, 4].map(() => expect.stringMatching(/^127\.0\.0\.1:/)));
});
