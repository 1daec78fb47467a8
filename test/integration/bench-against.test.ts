/** `henge bench --against` and `--processes` on real servers: planted truths, the servers' counts, and their keys. */
// @module-tag slow
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { describe, expect, test } from 'vitest';
import { TestAuthority } from '../../rig/certificates.js';
import { henge } from '../../rig/command.js';
import { withoutHenge } from '../../rig/daemon.js';
import { connectTo, startSource } from '../../rig/import/source.js';
import { MAIN, ROOT } from '../../rig/paths.js';
import { freePort } from '../../rig/ports.js';
import { RedisCluster } from '../../rig/redis/cluster.js';
import { readReport } from '../../src/bench/report/index.js';
import { ImportStage, sourceProgram } from '../support/import.js';

const [redis, valkey] = [sourceProgram('redis'), sourceProgram('valkey')];
const LONG = { timeout: 40_000 };
const MIXED = 'keys: 50\nmix: { get: 50%, getMany: 10%, set: 10%, delete: 10%, touch: 10%, increment: 10% }';

const capture = (commands: readonly string[]): string =>
  `OK\n${commands.map((one) => `1700000000.000001 [0 127.0.0.1:5000] ${one.replace(/\w+/g, '"$&"')}\n`).join('')}`;

/** The words of the manual's ACL SETUSER. */
const manualUser = (): string[] =>
  /setuser [^`]+/.exec(readFileSync(`${ROOT}/docs/reference/benchmarks.md`, 'utf8'))?.[0].match(/[^\s'\\]+/g) ?? [];

async function counted(servers: readonly Redis[], field: string): Promise<number> {
  const infos = await Promise.all(servers.map((server) => server.info('all')));
  return infos.reduce(
    (sum, info) => sum + Number(new RegExp(`^${field}:(?:calls=)?(\\d+)`, 'm').exec(info)?.[1] ?? 0),
    0,
  );
}

/** Empty for a process that has ended. */
function commandLineOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}

describe.skipIf(redis === undefined)('henge bench --against', { timeout: 90_000 }, () => {
  const stage = new ImportStage(redis, 'a');

  function start(words: string, variables: Record<string, string> = {}) {
    const all = `bench -d 300ms --warmup 0s --deadline 20s ${words}`.split(' ');
    const env = { ...withoutHenge(), ...stage.environment, ...variables };
    const child = spawn(process.execPath, [MAIN, ...all], { env });
    stage.ofTest.defer(() => void child.kill('SIGKILL'));
    const ended = Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]).then(
      ([stdout, stderr, [status]]) => ({ stdout, stderr, status }),
    );
    const children = () => readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim().split(' ');
    return { child, ended, children };
  }
  const bench = (words: string, variables: Record<string, string> = {}) => start(words, variables).ended;
  async function summary(words: string, variables: Record<string, string> = {}) {
    const { status, stdout, stderr } = await bench(`${words} --json`, variables);
    expect(status, stderr).toBe(0);
    return JSON.parse(stdout);
  }
  function file(name: string, content: string): string {
    writeFileSync(stage.path(name), content);
    return stage.path(name);
  }
  const reports = () => `--report ${stage.path('run.json')} --html ${stage.path('run.html')}`;
  const report = () => readReport(stage.path('run.json'));
  const caseOf = async (wanted: string) => (await report()).cases.find(({ metric }) => metric === wanted);
  const page = () =>
    readFileSync(stage.path('run.html'), 'utf8')
      .replace(/<(script|style)\b.*?<\/\1>/gs, '')
      .replace(/<[^>]+>/g, ' ');
  async function server(...words: string[]) {
    const { port } = await startSource(stage.ofTest, redis?.server ?? '', ...words);
    const client = connectTo(stage.ofTest, port);
    const pid = await counted([client], 'process_id');
    const isLoaded = () => expect.poll(() => counted([client], 'cmdstat_get'), LONG).toBeGreaterThan(0);
    return { client, pid, isLoaded, address: `127.0.0.1:${port}` };
  }

  async function masters(program: typeof redis, settings: Record<string, string | number> = {}) {
    const programs = { server: program?.server ?? '', cli: program?.cli ?? '' };
    const { seeds } = await RedisCluster.start(stage.ofTest, 3, { ...programs, settings });
    const clients = seeds.map((address) => connectTo(stage.ofTest, address));
    const keyspaces = async () => (await Promise.all(clients.map((one) => one.info('keyspace')))).join('');
    return { address: seeds[0], clients, keyspaces };
  }

  test('behind the same delay, a call waits for one round trip on both sides', async () => {
    const roundTripMs = 300;
    const node = stage.cluster.node('a').address;
    const [ours, theirs] = [await stage.proxy(Number(node.split(':')[1])), await stage.proxy(stage.port)];
    for (const { delayMs } of [ours, theirs]) delayMs.response = roundTripMs;
    const sides = `--seeds ${ours.address} --address-map ${node}=${ours.address} --against ${theirs.url}`;
    const run = await summary(`${sides} -k 9 --no-fill --keep --rate 200 -d 1s`);
    const roundTrips = [run, run.against].map(({ latencyMs }) => Math.round(latencyMs.all.p90 / roundTripMs));
    expect(roundTrips).toEqual([1, 1]);
  });

  test.for([
    ['Redis', redis, 1],
    ['Valkey', valkey, 2],
    ['Redis Cluster', redis, 2],
  ] as const)('counts agree with %s, whose own keys stay', async ([name, program, processes], { skip }) => {
    if (program === undefined) return skip(`${name} is not installed`);
    const cluster =
      name.endsWith('Cluster') &&
      (await RedisCluster.start(stage.ofTest, 3, { server: program.server, cli: program.cli ?? '' }));
    const homes = cluster
      ? await cluster.homes()
      : [{ address: `127.0.0.1:${(await startSource(stage.ofTest, program.server)).port}`, tag: '' }];
    const servers = homes.map(({ address }) => connectTo(stage.ofTest, address));
    const own = homes.map(({ tag }) => `henge-bench:${tag}`);
    await Promise.all(servers.map((one, at) => one.set(own[at] ?? '', 'mine')));

    const run = await summary(
      `--against ${homes[0]?.address} -w ${file('w.yaml', MIXED)} --rate 2000 --processes ${processes}`,
    );
    expect(run.against).toMatchObject({
      server: expect.stringMatching(`^${name} \\d`),
      operations: 600,
      writes: run.writes,
    });
    expect(run.against.hits + run.against.misses).toBe(run.hits + run.misses);
    expect(await counted(servers, 'keyspace_hits')).toBe(run.against.hits);
    const probes = await counted(servers, 'cmdstat_exists');
    expect(await counted(servers, 'keyspace_misses')).toBe(run.against.misses + probes);

    await Promise.all(servers.map((one) => one.config('RESETSTAT')));
    const alone = await summary(`--against ${homes[0]?.address} --no-henge -k 30 --processes ${processes}`);
    expect(await counted(servers, 'cmdstat_get')).toBe(alone.hits);
    expect(await counted(servers, 'cmdstat_set')).toBe(alone.writes + 30);
    expect((await Promise.all(servers.map((one) => one.keys('*')))).flat()).toEqual(own);
    expect(await stage.henge.dbsize()).toBe(0);
  });

  test('a trace that allows 50 % hits shows 50 % on both sides, after a warm-up and with repeats', async () => {
    file('day.csv', `url,bytes\n${Array.from({ length: 200 }, (_, at) => `/p/${at >> 1},64\n`).join('')}`);
    const words = `--against ${stage.url} -w ${file('day.yaml', 'trace: day.csv')} --warmup 100ms --rate 2000`;
    const { stdout } = await bench(`${words} ${reports()}`);
    expect(stdout.match(/hit ratio 50.0 % in the first pass|3.0 passes/g)).toHaveLength(4);
    expect((await caseOf('hitRatio'))?.rounds).toEqual({ henge: [50], against: [50] });
    expect(page()).toContain('Redis: The hit ratio was 50.0 % in the first pass');
    const side = { hitRatio: 0.5, trace: { requests: 200, passes: 3, firstPass: { hits: 100, misses: 100 } } };
    expect(await summary(`${words} --processes 2`)).toMatchObject({ ...side, against: side });
    expect((await bench(`${words} --rate 200`)).stdout).toContain("Only 60 of the trace's 200 requests");
    expect([await stage.redis.dbsize(), await stage.henge.dbsize()]).toEqual([0, 0]);
  });

  test("a capture of MONITOR is replayed as the manual's user, on a server with more keys than the trace", async () => {
    const { address, client } = await server();
    await client.call('acl', ...manualUser());
    await client.mset({ a: 1, b: 2, c: 3, n: 4 });
    const commands = ['set a x', 'get a', 'incr n', 'get n', 'del a', 'get a', 'set b y', 'get b'];
    const trace = file('monitor.log', capture(commands));
    const run = await summary(`--against bench:PASSWORD@${address} -w ${trace} --warmup 50ms`);
    const side = { trace: { firstPass: { requests: 8, hits: 3, misses: 1 } } };
    expect(run).toMatchObject({ ...side, against: side });
    expect([await client.dbsize(), await client.mget('a', 'n')]).toEqual([4, ['1', '4']]);
    expect(await client.call('acl', 'log')).toEqual([]);
  });

  test('the verdict of a replay says how much of the trace was left out, in every output', async () => {
    const trace = file('monitor.log', capture([...Array(98).fill('HGETALL cart'), 'SET a x', 'GET a']));
    const words = `-w ${trace} --rate 200`;
    const { verdict, caveats, notes } = await summary(`--against ${stage.url} ${words} ${reports()}`);
    const top = readFileSync(stage.path('run.html'), 'utf8').split('<nav>')[0];
    const outputs = [verdict.join(), caveats?.join(), top, (await bench(words)).stdout];
    for (const output of outputs) expect(output).toMatch(/98\.0 %.*HGETALL 98/s);
    expect(notes.join()).not.toContain('requests of the trace were replayed');
  });

  test('a value that Henge refuses is stored by neither side, and the run is judged', async () => {
    const large = 'x'.repeat(2 ** 20 + 1);
    const commands = ['GET old', 'GET old', `SET old ${large}`, `SET fits ${large.slice(1)}`, 'GET fits', 'GET old'];
    const trace = file('monitor.log', capture(commands));
    const run = await summary(`--against ${stage.url} -w ${trace} --rate 20 --warmup 200ms ${reports()}`);
    const side = { failures: {}, hitRatio: 0.25, unstored: { VALUE_TOO_LARGE: 2 } };
    expect(run).toMatchObject({ ...side, against: side });
    expect(run.verdict.join()).toContain('neither side stored');
    expect((await caseOf('hitRatio'))?.better).toBe('neither');
  });

  test('a run stays in its database on a Valkey cluster', async ({ skip }) => {
    if (valkey === undefined) return skip('Valkey is not installed');
    const { address, keyspaces } = await masters(valkey, { 'cluster-databases': 4 });
    const words = `--against redis://${address}/2 --no-henge -k 90 --rate 200`;
    await summary(`${words} --keep`);
    expect((await keyspaces()).match(/db\d/g)).toEqual(['db2', 'db2', 'db2']);
    await summary(`${words} --no-fill`);
    expect(await keyspaces()).not.toContain('keys=');
  });

  test('a run is refused if one master does not select its database', async ({ skip }) => {
    if (valkey === undefined) return skip('Valkey is not installed');
    const { address, clients, keyspaces } = await masters(valkey, { 'cluster-databases': 4 });
    await clients[2]?.call('acl', 'setuser', 'default', '-select');
    const { status, stderr } = await bench(`--against redis://${address}/2 --no-henge -k 90 --rate 200 --keep`);
    expect([status, stderr]).toEqual([1, expect.stringContaining('refuses SELECT')]);
    expect(await keyspaces()).not.toContain('keys=');
  });

  test("a cluster refuses no command of the manual's user", async () => {
    const { address, clients } = await masters(redis);
    for (const client of clients) await client.call('acl', ...manualUser());
    await summary(`--against bench:PASSWORD@${address} --no-henge -w ${file('w.yaml', MIXED)} --rate 200`);
    for (const client of clients) expect(await client.call('acl', 'log')).toEqual([]);
  });

  test('the checks before a run pass if the slot of their key moves', async () => {
    const { address, clients, keyspaces } = await masters(redis);
    const [source, target] = clients as [Redis, Redis];
    const slot = await source.cluster('KEYSLOT', 'b');
    await target.call('cluster', 'setslot', slot, 'importing', await source.cluster('MYID'));
    await source.call('cluster', 'setslot', slot, 'migrating', await target.cluster('MYID'));
    const workload = file('w.yaml', 'keys: 50\nmix: { get: 50%, increment: 50% }');
    await summary(`--against ${address} --no-henge --prefix {b} -w ${workload} --rate 200 ${reports()}`);
    expect(JSON.stringify(await report())).toContain('a script with INCR and PEXPIRE');
    expect(await keyspaces()).not.toContain('keys=');
  });

  test("the manual's user follows moving slots in a cluster that announces no address", async () => {
    const { address, clients, keyspaces } = await masters(redis);
    const [source, target] = clients as [Redis, Redis];
    const [sourceId, targetId] = [await source.cluster('MYID'), await target.cluster('MYID')];
    const slots = [...Array(500).keys()];
    await Promise.all(slots.map((slot) => target.call('cluster', 'setslot', slot, 'importing', sourceId)));
    await Promise.all(slots.map((slot) => source.call('cluster', 'setslot', slot, 'migrating', targetId)));
    const onAll = (name: string, ...words: string[]) => Promise.all(clients.map((one) => one.call(name, ...words)));
    // Without EXISTS there is no redirect to learn the kind of address from.
    await onAll('acl', ...manualUser(), '-exists');
    await onAll('config', 'set', 'cluster-preferred-endpoint-type', 'unknown-endpoint');
    const words = `--against bench:PASSWORD@${address} --no-henge -k 900 --rate 200`;
    expect((await summary(words)).misses).toBe(0);
    expect(await counted(clients, 'cmdstat_asking')).toBeGreaterThan(0);
    expect(await keyspaces()).not.toContain('keys=');

    for (const right of ['asking', 'cluster|slots']) {
      await onAll('acl', 'setuser', 'bench', `-${right}`);
      const { status, stderr } = await bench(words);
      expect([status, stderr]).toEqual([1, expect.stringContaining(`no permissions to run the '${right}'`)]);
      expect(await keyspaces()).not.toContain('keys=');
    }
  });

  test.for([1, 2])('the clean-up deletes only the keys that %i processes wrote', async (processes) => {
    const { address, client } = await server('--maxmemory', '3mb');
    await client.call('acl', ...manualUser());
    const { stderr } = await bench(`--against bench:PASSWORD@${address} --no-henge -k 100000 --processes ${processes}`);
    expect([stderr, await client.dbsize()]).toEqual([expect.stringContaining('OOM'), 0]);
    const writes = (await counted([client], 'cmdstat_set')) + (await counted([client], 'total_error_replies'));
    // One DEL checks the user's rights.
    expect(await counted([client], 'cmdstat_del')).toBeLessThanOrEqual(writes + 1);
  });

  test('processes and turns add no calls to a low rate', async () => {
    const run = await summary(`--against ${stage.url} --rate 1 --processes 3 -k 2 -d 2s`);
    expect([run.operations, run.against.operations]).toEqual([2, 2]);
  });

  test('a stall is in the p99 of every output, and misses its threshold', async () => {
    const { address, pid, isLoaded } = await server();
    const { ended } = start(
      `--against ${address} --no-henge -k 9 --rate 200 -d 3s --max-p99 300ms --json ${reports()}`,
    );
    await isLoaded();
    process.kill(pid, 'SIGSTOP');
    await sleep(600);
    process.kill(pid, 'SIGCONT');
    const { status, stdout, stderr } = await ended;
    const { latencyMs, thresholds } = JSON.parse(stdout);
    expect(latencyMs.all.p99).toBeGreaterThan(500);
    expect([status, thresholds]).toMatchObject([1, [{ metric: 'p99', isHeld: false, value: latencyMs.all.p99 }]]);
    expect((await caseOf('p99'))?.overall).toEqual({ against: latencyMs.all.p99 });
    for (const output of [stderr, page()]) expect(output).toContain(thresholds[0].text);
    const curve = (await report()).curves.find(({ overTime }) => overTime === 'p99');
    expect(curve?.series[0]?.points.some(([, ms]) => ms > 500)).toBe(true);
  });

  test('refused writes are counted in every output, and --max-failures decides the status', async () => {
    const { address, client } = await server();
    await client.call('acl', 'setuser', 'default', '-set');
    const words = `--against ${address} --no-fill -k 9 --read-ratio 0 --rate 200`;
    expect(await bench(`${words} ${reports()}`)).toMatchObject({
      status: 1,
      stdout: expect.stringMatching(/failures 60 NOPERM.*no permissions to run the 'set'/s),
      stderr: expect.stringContaining('Redis: 60 of 60 operations failed'),
    });
    expect((await caseOf('rate'))?.failures).toEqual({ henge: 0, against: 60 });
    expect(page()).toMatch(/60 NOPERM.*no permissions/s);
    expect((await summary(`${words} --max-failures 60 --max-p99 20s`)).against.failures).toEqual({ NOPERM: 60 });
    expect((await bench(`${words} --max-failures 99%`)).status).toBe(1);
    expect((await bench(`${words} --no-henge --max-failures 100% --max-p99 20s`)).stderr).toContain('fewer than 99 %');
  });

  test('a user without INFO, SCAN and scripts runs over TLS in a database, and the password is hidden', async () => {
    const authority = new TestAuthority(dirname(stage.path('x')));
    const [{ cert, key }, port] = [authority.issue('server'), await freePort()];
    const { client } = await server(
      ...`--tls-port ${port} --tls-cert-file ${cert} --tls-key-file ${key} --tls-auth-clients no`.split(' '),
    );
    await client.call(
      'acl',
      'setuser',
      ...'shop on >s3/cret ~shop:* +get +mget +set +del +incr +pexpire +select'.split(' '),
    );
    const words = (login: string) =>
      `--against rediss://${login}@127.0.0.1:${port}/3 --against-tls-ca ${authority.file} ` +
      `-w ${file('w.yaml', MIXED)} --rate 500`;
    const runs = [
      await bench(`${words('shop:s3%2Fcret')} --prefix shop: ${reports()}`),
      await bench(words('shop:s3%2Fcret')),
      await bench(words('shop:secret')),
      await bench(words('shop:s3/cret')),
    ];
    expect(runs.map(({ status, stderr }) => [status, stderr])).toEqual([
      [0, expect.stringContaining('does not tell how much room')],
      [1, expect.stringContaining('--prefix')],
      [1, expect.stringContaining('does not accept this user')],
      [2, expect.stringContaining('--against must be a URL')],
    ]);
    expect((await bench(`--against redis://127.0.0.1:${port} --no-henge`)).stderr).toContain('give rediss://');
    expect(JSON.stringify([runs, await report(), page()])).not.toContain('cret');
    expect(page()).toContain('Only Redis used TLS');
    expect(page()).toContain(
      'Henge keeps one copy of each item. Redis keeps an unknown number of copies of each item.',
    );
    expect(await client.info('keyspace')).not.toContain('keys=');
    await summary(`${words('shop')} --prefix shop: --keep --no-henge`, { HENGE_AGAINST_PASSWORD: 's3/cret' });
    expect(await client.info('keyspace')).toMatch(/db3:keys=(\d+),expires=\1,/);
  });

  test('glob characters in a prefix match only themselves', async () => {
    await stage.redis.set('abchenge-bench:00000001', 'mine');
    const { writes } = await summary(
      `--against ${stage.url} --no-henge --prefix [a]?* --no-fill --rate 200 --read-ratio 0`,
    );
    expect([writes, await stage.redis.keys('*')]).toEqual([60, ['abchenge-bench:00000001']]);
  });

  test('a read-only replica is refused, and a server that would fill up gets a warning and a clean-up', async () => {
    const { address, client } = await server('--maxmemory', '4mb');
    const { status, stderr } = await bench(`--against ${address} --no-henge -k 2000 --value-bytes 4k`);
    expect([status, stderr]).toEqual([1, expect.stringMatching(/^Warning: .*noeviction.*did not take .*OOM/s)]);
    expect(await client.dbsize()).toBe(0);
    await stage.redis.config('SET', 'repl-diskless-sync-delay', 0);
    await client.replicaof('127.0.0.1', stage.port);
    await expect.poll(() => client.info('replication'), LONG).toContain('master_link_status:up');
    expect((await bench(`--against ${address}`)).stderr).toContain('is a read-only replica');
  });

  test('a replica that has stopped is not counted as a copy', async () => {
    const [master, replica] = [await server('--repl-diskless-sync-delay', '0'), await server()];
    const copies = async () => {
      await bench(`--against ${master.address} --no-henge -k 9 --rate 20 ${reports()}`);
      return /Redis keeps (.*?) of each item/.exec(page())?.[1];
    };
    await replica.client.replicaof('127.0.0.1', Number(master.address.split(':')[1]));
    await expect.poll(() => master.client.info('replication'), LONG).toContain('state=online');
    expect(await copies()).toBe('2 copies');
    process.kill(replica.pid, 'SIGSTOP');
    using _ = { [Symbol.dispose]: () => process.kill(replica.pid, 'SIGCONT') };
    await expect.poll(() => master.client.info('replication'), LONG).toMatch(/state=online.*lag=\d\d/);
    expect(await copies()).toBe('one copy');
  });

  test.for([
    ['SIGSTOP', 'DEADLINE'],
    ['SIGKILL', 'UNREACHABLE'],
  ] as const)('a server that gets %s fails its calls with %s, and the run ends', async ([signal, code]) => {
    const { address, pid, isLoaded } = await server();
    const { ended } = start(`--against ${address} --no-henge -k 9 --rate 100 -d 2s --deadline 1s`);
    await isLoaded();
    process.kill(pid, signal);
    const { status, stdout, stderr } = await ended;
    if (signal === 'SIGSTOP') process.kill(pid, 'SIGCONT');
    expect([status, stdout, stderr]).toEqual([
      1,
      expect.stringContaining(code),
      expect.stringMatching(/not be deleted.* cannot be read: /),
    ]);
  });

  test.for([
    ['Ctrl-C', 'SIGINT', 0],
    ['the death of a generator', undefined, 1],
    ['the death of the command', 'SIGKILL', null],
  ] as const)('after %s no process is left, and no key without a TTL', async ([, signal, status]) => {
    const { address, client, isLoaded } = await server();
    await client.call('acl', 'setuser', 'app', 'on', '>secret', '~*', '+@all');
    const run = start(`--against app:secret@${address} --no-henge -w counters -k 50 --rate 200 -d 5m --processes 2`);
    await isLoaded();
    const children = run.children();
    expect(children.map(commandLineOf)).toEqual(Array(2).fill(expect.stringMatching(/generator-process\.js.$/)));
    expect(await client.info('keyspace')).toContain('keys=50,expires=50');
    if (signal) run.child.kill(signal);
    else process.kill(Number(children[0]), 'SIGKILL');
    expect((await run.ended).status).toBe(status);
    await expect.poll(() => children.map(commandLineOf), LONG).toEqual(['', '']);
    expect(await client.dbsize()).toBe(status === null ? 50 : 0);
  });

  test('a second Ctrl-C ends a run whose server hangs', async () => {
    const { address, pid, isLoaded } = await server();
    const { child } = start(`--against ${address} --no-henge -k 9 --rate 100 -d 5m --deadline 5m`);
    await isLoaded();
    process.kill(pid, 'SIGSTOP');
    stage.ofTest.defer(() => void process.kill(pid, 'SIGCONT'));
    await expect.poll(() => child.signalCode ?? child.kill('SIGINT'), LONG).toBe('SIGINT');
  });

  test('tags and levels are for Henge alone, the report says so, and their markers go with the keys', async () => {
    const workload = file('w.yaml', 'keys: 20\nlevels: { read: nearest }\ntags: { count: 5, perKey: 2 }');
    const { against, misses } = await summary(`--against ${stage.url} -w ${workload} --rate 200 ${reports()}`);
    expect([misses, against.notes.join()]).toEqual([0, expect.stringMatching(/no levels.*no tags/)]);
    expect(page()).toMatch(/ack one, read nearest/);
    // DBSIZE leaves markers out.
    const items = async () => JSON.parse((await henge(['status', '--json'], stage.environment)).stdout).nodes[0].items;
    await expect.poll(items, LONG).toBe(0);
    await summary(`-w ${workload} --rate 200 --keep`);
    await expect.poll(items, LONG).toBeGreaterThanOrEqual(20 + 5);
    const onOneNode = await bench(`-w ${file('all.yaml', 'keys: 1\nlevels: { ack: all }')} --deadline 3s`);
    expect(onOneNode.stderr).toContain('Too few copies');
  });

  test('a generator that has no idle time is named as the limit', async () => {
    const busy = file(
      'busy.cjs',
      'setInterval(() => { for (const end = Date.now() + 5; Date.now() < end; ); }, 1).unref();',
    );
    const { generator, notes } = await summary(`-k 9 ${reports()}`, { NODE_OPTIONS: `--require ${busy}` });
    expect([generator.isLimit, notes[0]]).toEqual([true, expect.stringContaining('The generator was the limit')]);
    expect(page()).toContain(notes[0]);
    expect((await summary('-k 9 --rate 5 -d 1s')).generator.isLimit).toBe(false);
  });
});
