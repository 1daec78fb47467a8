import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { describeConfig, loadConfig } from '../../../src/daemon/config/config.js';
import { reachableAddress } from '../../../src/daemon/config/machine.js';
import { whereaboutsOf } from '../../../src/daemon/membership/member-record.js';
import { networkOf, parseHostPort } from '../../../src/formats/addresses.js';
import { parseDuration, parseSize } from '../../../src/formats/units.js';

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'henge-config-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

function file(name: string, content: string): string {
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
}

const load = (flags: Record<string, unknown> = {}, environment: Record<string, string> = {}) =>
  loadConfig({ flags, environment });

test("Kubernetes' API as the registry needs a secret, and has a longer lease unless one is set", () => {
  const flags = { registry: 'kubernetes:henge', secretFile: file('secret', 'a secret that is long enough') };
  expect(() => load({ registry: flags.registry })).toThrow('--secret-file');
  const loaded = [load(), load(flags), load(flags, { HENGE_LEASE_TTL: '3s' })];
  expect(loaded.map(({ config }) => config.leaseTtl)).toEqual([3_000, 10_000, 3_000]);
});

test('the defaults are those that the guarantees name', () => {
  expect(load().config).toMatchObject({ rf: 2, onPartition: 'serve', leaseTtl: 3_000, farewell: 30_000 });
  const etcd = { registry: 'etcd:http://127.0.0.1:2379', secretFile: file('secret', 'a secret that is long enough') };
  expect(load(etcd).config.leaseTtl).toBe(3_000);
});

test('a node in the image warns that nobody reaches it, unless its address was chosen', () => {
  const image = { HENGE_IN_CONTAINER: 'true' };
  expect(load({}, image).warnings).toEqual([expect.stringContaining('add --listen 0.0.0.0:7411')]);
  expect(load({ config: file('sidecar.yaml', 'listen: 127.0.0.1:7411') }, image).warnings).toEqual([]);
  expect(load().warnings).toEqual([]);
});

describe('precedence', () => {
  test('a flag wins over the environment, that over the file, and that over the default', () => {
    const config = file('all.yaml', 'memory: 32mb\nworkers: 2\nzone: file\n');
    const loaded = load({ memory: '128mb', config }, { HENGE_MEMORY: '64mb', HENGE_WORKERS: '3' });
    expect(loaded.config).toMatchObject({ memory: 128 * 2 ** 20, workers: 3, zone: 'file', rf: 2 });
    expect(loaded.sources).toMatchObject({
      memory: 'flag --memory',
      workers: 'environment HENGE_WORKERS',
      zone: `file ${config}`,
      rf: 'default',
    });
  });

  test('the file may be JSON, and be named by HENGE_CONFIG', () => {
    const HENGE_CONFIG = file('config.json', '{ "maxValue": "2mb", "insecure": true }');
    expect(load({}, { HENGE_CONFIG }).config).toMatchObject({ maxValue: 2 ** 21, insecure: true });
  });

  test('an empty variable counts as unset', () => {
    expect(load({}, { HENGE_ZONE: '' }).sources.zone).toBe('default');
  });

  test.for([{}, { redis: '127.0.0.1:6379' }, { memory: '16mb' }])('printed with %j, it lowers no limit', (flags) => {
    const config = file('defaults.yaml', describeConfig(load(flags)));
    const later = { redis: '127.0.0.1:6379', memory: '128mb' };
    expect(load({ config, ...later }).config).toEqual(load(later).config);
  });

  test('the printed configuration is a file that gives the same configuration', () => {
    const loaded = load({ memory: '64mb', unix: '/tmp/s', idleTimeout: '5m' });
    const config = file('printed.yaml', describeConfig(loaded));
    expect(load({ config }).config).toEqual(loaded.config);
  });
});

describe('mistakes are refused with a sentence that names the source and the value', () => {
  test.each([
    [{ memory: '10 apples' }, /flag --memory: "10 apples" is not a size/],
    [{ memory: '1mb' }, /--memory.*less than 8mb/],
    [{ listen: 'nowhere' }, /--listen: "nowhere" is not an address/],
    [{ listen: '127.0.0.1:70000' }, /--listen/],
    [{ workers: '0' }, /--workers: "0" must be at least 1/],
    [{ workers: '16' }, /at most 15/],
    [{ weight: '0' }, /--weight: "0" must be above 0/],
    [{ weight: '65' }, /--weight: "65" must be at most 64/],
    [{ name: '../a' }, /--name: "..\/a" must be/],
    [{ logLevel: 'loud' }, /--log-level: "loud" must be one of/],
    [{ rf: '6' }, /--rf: "6" must be at most 5/],
    [{ onPartition: 'hope' }, /--on-partition: "hope" must be serve or fence/],
    [{ leaseTtl: '10ms' }, /--lease-ttl: "10ms" is less than 1s/],
    [{ registry: 'etcd:http://10.0.0.1:2379' }, /--registry etcd:http:\/\/10.0.0.1:2379: .* the same --secret-file/],
    [{ registry: 'etcd:10.0.0.1' }, /--registry address 10.0.0.1 is not http/],
    [{ maxValue: '8mb', memory: '64mb' }, /8388608 bytes \(--max-value\) can never fit/],
    [{ maxValue: '17mb', memory: '1gb' }, /--max-value: "17mb" is more than 16mb/],
    [{ registry: 'zookeeper:here' }, /--registry "zookeeper:here" is not understood/],
    [{ listen: '0.0.0.0:7411' }, /--listen 0.0.0.0:7411 can be reached by other machines.*--insecure/],
    [{ http: '10.1.2.3:80' }, /--http 10.1.2.3:80 can be reached by other machines/],
    [{ redis: 'redis://127.0.0.1:6379' }, /--redis: "redis:.*" is not an address; write HOST:PORT/],
    [{ redis: '7411' }, /--redis and --listen both have the port 7411/],
    [{ redis: '0.0.0.0:6379' }, /--redis 0.0.0.0:6379 can be reached by other machines, and there is no auth/],
    [{ redis: '0.0.0.0:6379', users: 'users.json' }, /--redis 0.0.0.0:6379 .* passwords .*--tls-cert.*--insecure/],
    [{ redis: '6379', redisCluster: '6379' }, /--redis-cluster and --redis both have the port 6379/],
    [
      { redisCluster: '0.0.0.0:6380' },
      /--redis-cluster 0.0.0.0:6380 can be reached by other machines, and there is no/,
    ],
    [
      { listen: '0.0.0.0:7411', advertise: '10.0.0.4:7411', redisCluster: '6380', insecure: true },
      /--advertise 10.0.0.4:7411 sends others here, but --redis-cluster 127.0.0.1:6380 takes connections from this/,
    ],
    [{ redisAck: 'two' }, /--redis-ack: "two" must be one, quorum or all/],
    [{ scripts: 'lua' }, /--scripts: "lua" is neither true nor false/],
    [{ scriptTimeout: '0' }, /--script-timeout: "0" is less than 1ms/],
    [{ scriptTimeout: '101ms' }, /--script-timeout: "101ms" is more than 100ms/],
    [{ slowThreshold: '2h' }, /--slow-threshold: .*is more than 1h/],
    [{ idleTimeout: 'long' }, /--idle-timeout: "long" is not a duration; write for instance 500ms/],
    [{ memory: '900tb' }, /--memory\) is more than this machine, or the control group of this process, has/],
    [
      { advertise: '10.0.0.4:7411' },
      /--advertise 10.0.0.4:7411 sends others here, but --listen 127.0.0.1:7411 takes .* this machine only/,
    ],
    [{ advertiseHttp: '10.0.0.4:80' }, /--advertise-http 10.0.0.4:80 sends others here, but --http/],
    [{ tlsCert: 'a.crt' }, /together, but there is no --tls-key and no --tls-ca$/],
    [{ tlsClientAuth: true }, /no --tls-cert and no --tls-key and no --tls-ca$/],
    [{ listen: '10.1.2.3:80', tlsCert: 'a.crt', tlsKey: 'a.key', tlsCa: 'ca.crt' }, /can be reached by other machines/],
    [{ config: '/nowhere/henge.yaml' }, /file \/nowhere\/henge.yaml cannot be read/],
  ])('%j', (flags, sentence) => {
    expect(() => load(flags)).toThrow(sentence);
  });

  test('a mistyped option of the file gets a suggestion', () => {
    expect(() => load({ config: file('typo.yaml', 'memroy: 1gb') })).toThrow(
      /no option "memroy" \(did you mean "memory"\?\)/,
    );
    expect(() => load({ config: file('kebab.yaml', 'max-valeu: 1mb') })).toThrow(/did you mean "maxValue"/);
  });
});

test('slow nodes are demoted unless a flag, a variable or the file says no', () => {
  const config = file('demote.yaml', 'demote-slow-nodes: OFF');
  const off = [load({ demoteSlowNodes: 'False' }), load({}, { HENGE_DEMOTE_SLOW_NODES: '0' }), load({ config })];
  const on = [load(), load({ config, demoteSlowNodes: true })];
  expect([...off, ...on].map((one) => one.config.demoteSlowNodes)).toEqual([false, false, false, true, true]);
  expect(() => load({ demoteSlowNodes: 'c' })).toThrow('"c" is neither true nor false');
});

describe('the cluster port', () => {
  test.for([
    [{ redisCluster: '0' }, '127.0.0.1:6380'],
    [{ redisCluster: '[::1]:0' }, '[::1]:6380'],
    [{ redisCluster: '0.0.0.0:0', listen: '0.0.0.0:7411', advertise: 'a.example:80' }, 'a.example:6380'],
    [{ redisCluster: '10.0.0.4:0', listen: '10.0.0.4:7411', advertise: 'a.example:80' }, 'a.example:6380'],
    [{ redisCluster: '10.9.0.4:0', listen: '10.0.0.4:7411', advertise: 'a.example:80' }, '10.9.0.4:6380'],
    [{}, undefined],
  ] as const)('with %j is advertised as %s', ([flags, address]) => {
    const { config } = load({ ...flags, insecure: true });
    expect(whereaboutsOf(config, { port: 7411, http: 80, redisClusterPort: 6380 }).redisCluster).toBe(address);
  });

  test('has the limits of the Redis port', () => {
    const { redisMaxValue, keepsIdleRedis } = load({ redis: '6379' }).config;
    expect(load({ redisCluster: '6380' }).config).toMatchObject({ redisMaxValue, keepsIdleRedis });
  });
});

describe('the Redis port', () => {
  test('is off unless it is set', () => {
    expect(load().config.redis).toBeUndefined();
  });

  test('is set by a file or by variables', () => {
    const expected = { redis: { host: '127.0.0.1', port: 6379 }, redisAck: 'quorum' };
    expect(load({ config: file('redis.yaml', 'redis: 6379\nredis-ack: Quorum\n') }).config).toMatchObject(expected);
    expect(load({}, { HENGE_REDIS: '127.0.0.1:6379', HENGE_REDIS_ACK: 'quorum' }).config).toMatchObject(expected);
  });

  test.each([
    { insecure: true },
    { users: 'users.json', tlsCert: 'a.crt', tlsKey: 'a.key', tlsCa: 'ca.crt' },
    { tlsClientAuth: true, tlsCert: 'a.crt', tlsKey: 'a.key', tlsCa: 'ca.crt' },
  ])('serves other machines with %j', (flags) => {
    expect(load({ redis: '0.0.0.0:6379', ...flags }).config.redis).toEqual({ host: '0.0.0.0', port: 6379 });
  });
});

describe('variables', () => {
  test('are refused with a suggestion if they are mistyped', () => {
    expect(() => load({}, { HENGE_MEMROY: '8gb' })).toThrow(/HENGE_MEMROY: .*did you mean HENGE_MEMORY\?/);
  });

  test('are ignored if they resemble no option', () => {
    const others = { HENGE_SEEDS: 'a:1', HENGE_SERVICE_HOST: '10.0.0.1', HENGE_PORT_7411_TCP: 'tcp://10.0.0.1:7411' };
    expect(load({}, others).config.name).toBe(load().config.name);
  });
});

test('a wildcard address is published as one that others can reach', () => {
  const { config } = load({ listen: '0.0.0.0:7411', http: '[::]:80', advertiseHttp: 'cache.local:80', insecure: true });
  const { address, http } = whereaboutsOf(config, { port: 7412, http: 80 });
  expect(address).toBe(`${reachableAddress()}:7412`);
  expect(http).toBe('cache.local:80');
});

describe('units', () => {
  test.each([
    ['65536', 65_536],
    ['512mb', 512 * 2 ** 20],
    ['1gb', 2 ** 30],
    ['1.5G', 1.5 * 2 ** 30],
    ['4KiB', 4_096],
    ['10b', 10],
    ['mb', undefined],
    ['-1mb', undefined],
  ])('size %s', (text, bytes) => expect(parseSize(text)).toBe(bytes));

  test.each([
    ['0', 0],
    ['500', undefined],
    ['500ms', 500],
    ['90s', 90_000],
    ['5m', 300_000],
    ['1h', 3_600_000],
    ['soon', undefined],
  ])('duration %s', (text, ms) => expect(parseDuration(text)).toBe(ms));

  test.each([
    ['127.0.0.1:7411', { host: '127.0.0.1', port: 7411 }],
    ['[::1]:7411', { host: '::1', port: 7411 }],
    ['7411', { host: '127.0.0.1', port: 7411 }],
    ['cache.local:0', { host: 'cache.local', port: 0 }],
    ['a:b:7411', undefined],
    ['host:', undefined],
  ])('address %s', (text, address) => expect(parseHostPort(text)).toEqual(address));
});

test.each([
  ['10.0.0.1', '10.0.0.1'],
  ['::ffff:10.0.0.1', '::ffff:10.0.0.1'],
  ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2'],
  ['2001:db8::6', '2001:db8:0:0'],
  ['::1', '0:0:0:0'],
  ['fe80::1:2:3:4%eth0', 'fe80:0:0:0'],
])('callers at %s belong to the network %s', (address, network) => expect(networkOf(address)).toBe(network));
