/** What the Helm chart puts into a pod: its settings and its hook, tried on real nodes. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { freePort } from '../../rig/ports.js';
import { Henge } from '../../src/client/index.js';
import { userWith, writeUsers } from '../../src/daemon/auth/users-file.js';
import { loadConfig } from '../../src/daemon/config/config.js';
import { clusterPortAddressOf } from '../../src/daemon/config/ports.js';
import { CHART, Namespace, podOf, render, set, statefulSetIn } from '../support/chart.js';
import { TestDaemon } from '../support/daemon.js';
import { RunningPod } from '../support/kubelet.js';
import { hasKubernetes, START_MS_MAX, TestKubernetes } from '../support/kubernetes.js';

const podWith = (...values: readonly string[]) => podOf(statefulSetIn(render(...set(...values))));

const hasIpv6 = networkInterfaces().lo?.some(({ family }) => family === 'IPv6');

describe.skipIf(!hasKubernetes)('a pod of the Helm chart', () => {
  it('is spread over those machines only whose taints it tolerates', () => {
    const honours = { nodeTaintsPolicy: 'Honor' };
    expect(podWith().topologySpreadConstraints).toMatchObject([honours, honours]);
  });

  it('takes its machine as its zone if it has no zone label, or is told to', () => {
    using folder = scratch();
    writeFileSync(join(folder.path, 'henge'), '#!/bin/sh\necho "$1 in $HENGE_ZONE"\n', { mode: 0o755 });
    const startedWith = (label: string, ...values: readonly string[]): string => {
      const { command, variables } = podWith(...values);
      const zone = 'HENGE_ZONE' in variables && { HENGE_ZONE: label };
      const env = { PATH: `${folder.path}:${process.env.PATH}`, MACHINE: 'machine-1', ...zone };
      return spawnSync(command[0], command.slice(1), { env, encoding: 'utf8' }).stdout;
    };
    expect(startedWith('west')).toBe('serve in west\n');
    expect(startedWith('')).toBe('serve in machine-1\n');
    expect(startedWith('west', 'failureDomain=machine')).toBe('serve in machine-1\n');
    expect(() => podWith('failureDomain=rack')).toThrow('failureDomain must be zone or machine, not rack');
  });

  it("uses cert-manager's Secret, and so does Prometheus", () => {
    const { variables, volumes, volumeMounts } = podWith('tlsSecret=issued');
    expect(variables).toMatchObject({
      HENGE_SECRET_FILE: '/identity/secret',
      HENGE_TLS_CA: '/tls/ca.crt',
      HENGE_TLS_CERT: '/tls/tls.crt',
      HENGE_TLS_KEY: '/tls/tls.key',
    });
    expect(volumes[1]).toMatchObject({ name: 'tls', secret: { secretName: 'issued' } });
    expect(volumeMounts[1]).toMatchObject({ name: 'tls', mountPath: '/tls' });
    const rendered = render(...set('tlsSecret=issued', 'serviceMonitor=true', 'monitorLogin=login'));
    expect(rendered).toContain('keySecret: { name: issued, key: tls.key }');
    expect(rendered).toContain('password: { name: login, key: password }');
  });

  it('serves Redis clients only if it is told to, with settings that a node accepts', () => {
    expect(render()).not.toMatch(/redis/i);
    const { variables, ports } = podWith('redis=true');
    expect(ports).toContainEqual({ name: 'redis', containerPort: 6379 });
    // Kubernetes adds such variables for the Service henge-redis.
    const added = { HENGE_REDIS_PORT: 'tcp://10.96.0.7:6379', HENGE_REDIS_SERVICE_HOST: '10.96.0.7' };
    const flags = { memory: '32mb', advertise: '10.0.0.1:7411', advertiseHttp: '10.0.0.1:7480' };
    const { config } = loadConfig({ flags, environment: { ...variables, ...added } });
    expect(config.redis).toEqual({ host: '::', port: 6379 });
  });

  it("sends clients of Redis Cluster to the pod's address", () => {
    const { variables, ports } = podWith('redisCluster=true');
    expect(ports).toContainEqual({ name: 'redis-cluster', containerPort: 6380 });
    expect(render(...set('redisCluster=true'))).toContain('{ name: redis-cluster, port: 6380 }]');
    const inPod = Object.entries(variables).map(([name, text]) => [name, text?.replace('$(POD_IP)', '10.0.0.1')]);
    const { config } = loadConfig({ flags: { memory: '32mb' }, environment: Object.fromEntries(inPod) });
    expect(clusterPortAddressOf(config, config.redisCluster?.port)).toBe('10.0.0.1:6380');
  });

  it.for([
    ['{"shop:":{"min":"30%"}}', 'quotas must be a list'],
    ['["shop:"]', 'quotas[0] needs a prefix'],
    ['[{"prefix":"a:"}]', 'needs min, max or both'],
    ['[{"prefix":"a:","mni":"1%"}]', 'There is no value quotas[0].mni'],
    ['[{"prefix":"a:*","min":"1%"}]', 'is literal'],
    ['[{"prefix":"(db3):a:","min":"1%"}]', 'only henge usage writes (db3):'],
    ['[{"prefix":"a:","min":30}]', 'neither a share'],
    ['[{"prefix":"a:","max":"101%"}]', 'neither a share'],
    ['[{"prefix":"a:","min":"2gb","max":"1gb"}]', 'min is above max'],
    ['[{"prefix":"a:","min":"1%"},{"prefix":"a:","max":"9%"}]', 'listed twice'],
    ['[{"prefix":"a:","min":"60%"},{"prefix":"b:","min":"40.5%"}]', 'add up to 100.5%'],
  ] as const)('is refused with the quotas %s', { tags: ['slow'] }, ([quotas, why]) => {
    expect(() => render(`--set-json=quotas=${quotas}`)).toThrow(why);
  });

  it('responds over IPv6 and IPv4', { timeout: 30_000 }, async ({ skip }) => {
    skip(!hasIpv6, 'loopback has no IPv6 address');
    using folder = scratch();
    const { HENGE_LISTEN = '', HENGE_HTTP = '' } = podWith().variables;
    const [data, http] = [await freePort(), await freePort()];
    const words = [
      `--listen=${HENGE_LISTEN.replace('7411', String(data))}`,
      `--http=${HENGE_HTTP.replace('7480', String(http))}`,
      `--advertise=[::1]:${data}`,
      `--advertise-http=[::1]:${http}`,
    ];
    await using _node = await TestDaemon.start(folder.path, '--workers=1', '--insecure', ...words);
    for (const host of ['[::1]', '127.0.0.1']) {
      expect((await fetch(`http://${host}:${http}/livez`)).status).toBe(200);
      expect(await henge(['status', `--seeds=${host}:${data}`, '--deadline=5s'])).toMatchObject({ status: 0 });
    }
  });
});

describe.skipIf(!hasKubernetes)('the pods of an installed release', { tags: ['slow'] }, () => {
  const SMALL = set('image=henge:1', 'replicas=2', 'settings.memory=32mb', 'settings.workers=1');
  const LONG = { timeout: 240_000 };
  const SOON = { timeout: 60_000, interval: 500 };
  const IPS = ['127.0.0.2', hasIpv6 ? '::1' : '127.0.0.3'] as const;
  let kubernetes: TestKubernetes;

  beforeAll(async () => {
    kubernetes = await TestKubernetes.start();
  }, 2 * START_MS_MAX);
  afterAll(() => kubernetes?.[Symbol.asyncDispose]());

  /** Installs the release `cache` in a new namespace. Its pods end with the test. */
  function install(name: string, ...values: readonly string[]) {
    const namespace = new Namespace(kubernetes, name);
    namespace.helm('install', 'cache', CHART, ...SMALL, ...set(...values));
    const folder = scratch();
    onTestFinished(() => folder[Symbol.dispose]());
    const start = async (ordinal: 0 | 1): Promise<RunningPod> => {
      const pod = await RunningPod.launch(namespace, {
        name: `cache-${ordinal}`,
        ip: IPS[ordinal],
        folder: folder.path,
      });
      onTestFinished(() => pod[Symbol.asyncDispose]());
      await pod.ready();
      return pod;
    };
    return { namespace, folder: folder.path, start };
  }

  /** An app, as the chart's notes describe it. */
  function connect(pod: RunningPod, files: Record<string, string> = {}): Promise<Henge> {
    const tls = { ca: files['ca.crt'], cert: files['tls.crt'], key: files['tls.key'], servername: 'henge' };
    return Henge.connect({ seeds: pod.variables.HENGE_SEEDS ?? '', tls, deadlineMs: 10_000 });
  }

  const joined = (pod: RunningPod) =>
    expect.poll(() => pod.exec('henge', 'status').catch(String), SOON).toMatch(/^cache-0 .* in .*\ncache-1 .* in /m);

  it('form a secured cluster, which has its arenas again after an uninstall and a new install', LONG, async () => {
    const { namespace, folder, start } = install('secured', 'arena.enabled=true');
    const pods = await Promise.all([start(0), start(1)]);
    await joined(pods[0]);
    const status = await pods[1].exec('henge', 'status');
    expect(status).toContain('127.0.0.2:');
    expect(status).toContain(hasIpv6 ? '[::1]:' : '127.0.0.3:');
    const { 'cache-client': client = {}, 'cache-authority': authority = {} } = namespace.secrets();
    {
      await using app = await connect(pods[0], client);
      await app.set('greeting', 'hello', { ack: 'all' });
    }
    await expect(connect(pods[0], { 'ca.crt': client['ca.crt'] ?? '' })).rejects.toThrow(/certificate/);

    // The authority's Secret is a folder for `henge cert`.
    for (const [file, content] of Object.entries(authority)) writeFileSync(join(folder, file), content);
    await henge(['cert', '--client', 'shop', '--dir', folder]);
    const asShop = [`--tls-cert=${folder}/shop.crt`, `--tls-key=${folder}/shop.key`];
    expect(await pods[0].exec('henge', 'get', 'greeting', ...asShop)).toContain('hello');

    namespace.helm('uninstall', 'cache');
    for (const pod of pods) expect(await pod.stop()).toBe('');
    namespace.helm('install', 'cache', CHART, ...SMALL, ...set('arena.enabled=true'));
    const next = await Promise.all([start(0), start(1)]);
    await using app = await connect(next[1], client);
    await expect.poll(() => app.get('greeting').catch(String), SOON).toBe('hello');
  });

  it('serve an app that has only a password', LONG, async () => {
    const { namespace, folder, start } = install('password');
    const users = join(folder, 'users.json');
    writeUsers(users, { app: userWith('word', { roles: ['read', 'write'], prefixes: [''] }) });
    const patch = JSON.stringify({ data: { 'users.json': readFileSync(users, 'base64') } });
    namespace.kubectl('patch', 'secret', 'cache-identity', '--patch', patch);
    const values = set('settings.users=/identity/users.json,settings.tlsClientAuth=false');
    expect(namespace.helm('upgrade', 'cache', CHART, '--reuse-values', ...values)).toContain('Apps need a password');
    const { HENGE_SEEDS, HENGE_TLS_CA = '' } = (await start(0)).variables;
    const write = (HENGE_URL: string) =>
      henge(['set', 'key', 'value', '--deadline=10s'], { HENGE_URL, HENGE_TLS_CA, HENGE_TLS_NAME: 'henge' });
    expect(await write(`henges://app:word@${HENGE_SEEDS}`)).toMatchObject({ status: 0 });
    expect(await write(`henges://${HENGE_SEEDS}`)).toMatchObject({ status: 1 });
  });

  it('follow the declared quotas without a restart, and keep the others', LONG, async () => {
    const { namespace, start } = install('quotas', 'quotas[0].prefix=shop:', 'quotas[0].min=30%');
    const pod = await start(0);
    const { spec } = namespace.statefulSet('cache');
    const listed = async () => JSON.parse(await pod.exec('henge', 'quota', 'list', '--json')).quotas;
    const upgrade = (quotas: readonly object[]): void => {
      namespace.helm('upgrade', 'cache', CHART, ...SMALL, `--set-json=quotas=${JSON.stringify(quotas)}`);
      expect(namespace.statefulSet('cache').spec).toEqual(spec);
      pod.syncVolumes();
    };
    await expect.poll(listed, SOON).toMatchObject([{ prefix: 'shop:', minShare: 0.3 }]);
    await pod.exec('henge', 'quota', 'set', 'own:', '--max=10%');

    upgrade([
      { prefix: 'https://a/?b&c', max: 4_000_000 },
      { prefix: 'shop:', min: '1mb', max: '50%' },
    ]);
    const shop = { prefix: 'shop:', minBytes: 2 ** 20, minShare: null, maxShare: 0.5 };
    await expect
      .poll(listed, SOON)
      .toMatchObject([{ prefix: 'https://a/?b&c', maxBytes: 4e6 }, { prefix: 'own:' }, shop]);
    upgrade([]);
    await expect.poll(listed, SOON).toMatchObject([{ prefix: 'own:' }]);
  });

  it('get a new secret only after the records of the former cluster are deleted', LONG, async () => {
    const { namespace, start } = install('renewed');
    await (await start(0))[Symbol.asyncDispose]();
    namespace.helm('uninstall', 'cache');
    namespace.kubectl('delete', 'secret', 'cache-identity');
    const words = ['delete', 'configmaps,leases', '--selector', 'henge.dev/cluster=cache'];
    expect(() => namespace.helm('install', 'cache', CHART, ...SMALL)).toThrow(words.join(' '));

    namespace.kubectl(...words);
    namespace.helm('install', 'cache', CHART, ...SMALL);
    await using app = await connect(await start(0), namespace.secrets()['cache-client']);
    expect(await app.get('greeting')).toBeUndefined();
  });

  it('drain at a scale-down only, although the cluster has users and its secret is being replaced', LONG, async () => {
    const { namespace, folder, start } = install('drained', 'settings.users=/identity/users.json');
    const users = join(folder, 'users.json');
    writeUsers(users, { app: userWith('password', { roles: ['read'], prefixes: [''] }) });
    const patch = JSON.stringify({ stringData: { 'users.json': readFileSync(users, 'utf8') } });
    namespace.kubectl('patch', 'secret', 'cache-identity', `--patch=${patch}`);
    const [first, second] = await Promise.all([start(0), start(1)]);
    await expect.poll(() => [...first.log, ...second.log].map(({ event }) => event), SOON).toContain('member-joined');
    expect(await second.exec(...podWith().lifecycle.preStop.exec.command)).toBe('');

    const secret = second.variables.HENGE_SECRET_FILE ?? '';
    writeFileSync(secret, `the next secret of this cluster\nprevious-secret: ${readFileSync(secret, 'utf8')}`);
    namespace.helm('upgrade', 'cache', CHART, '--reuse-values', ...set('replicas=1'));
    expect(await second.stop()).toContain('cache-1 has left');
  });
});
