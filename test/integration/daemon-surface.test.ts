/** What a node shows to people who start it, to probes, and over HTTP. */
// @module-tag slow

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import type { LogLine } from '../../rig/daemon.js';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/client/index.js';
import { openRegistry } from '../../src/daemon/registry/index.js';
import { TestDaemon } from '../support/daemon.js';

describe('a node is not started', () => {
  const folder = scratch();
  afterAll(() => folder[Symbol.dispose]());
  const registry = `--registry=dir:${folder.path}/registry`;

  test('with a mistyped option: the error names it and suggests a similar one, exit status 2', async () => {
    const { status, stderr } = await henge(['serve', '--memroy', '1gb']);
    expect({ status, stderr }).toMatchObject({ status: 2, stderr: expect.stringMatching(/--memroy[\s\S]*--memory/) });
  });

  test('with a wrong value: the error names it, exit status 2', async () => {
    const { status, stderr } = await henge(['serve', registry], { HENGE_WORKERS: 'many' });
    expect({ status, stderr }).toMatchObject({ status: 2, stderr: expect.stringContaining('HENGE_WORKERS: "many"') });
  });

  test('by --print-config, which shows every value with its source', async () => {
    const { status, stdout } = await henge(['serve', '--memory=64mb', '--print-config'], { HENGE_ZONE: 'east' });
    expect(status).toBe(0);
    expect(stdout).toMatch(/^memory: 67108864 +# flag --memory$/m);
    expect(stdout).toMatch(/^zone: east +# environment HENGE_ZONE$/m);
  });

  test('by --config: a flag wins over a variable, and a variable over the file', async () => {
    const file = join(folder.path, 'henge.yaml');
    writeFileSync(file, 'memory: 64mb\nzone: west\nweight: 2\n');
    const words = ['serve', '--config', file, '--memory=32mb', '--print-config'];
    const { status, stdout } = await henge(words, { HENGE_ZONE: 'east' });
    expect(status).toBe(0);
    expect(stdout).toMatch(/^memory: 33554432 +# flag --memory$/m);
    expect(stdout).toMatch(/^zone: east +# environment HENGE_ZONE$/m);
    expect(stdout).toMatch(/^weight: 2 +# file .*henge\.yaml$/m);
  });

  test('by a file with an unknown option: the error names both, exit status 2', async () => {
    const file = join(folder.path, 'mistyped.yaml');
    writeFileSync(file, 'memroy: 64mb\n');
    const { status, stderr } = await henge(['serve', '--config', file]);
    expect({ status, stderr }).toMatchObject({ status: 2, stderr: expect.stringMatching(/mistyped\.yaml.*memroy/) });
  });

  test('if it cannot read its secret, even while the registry does not respond', async () => {
    const words = ['--registry=etcd:http://127.0.0.1:1', '--listen=127.0.0.1:0', '--http=127.0.0.1:0'];
    const { status, stderr } = await henge(['serve', ...words, `--secret-file=${folder.path}/none`]);
    expect({ status, stderr }).toMatchObject({
      status: 2,
      stderr: expect.stringMatching(/--secret-file cannot be read/),
    });
  });

  test('if no folder can be made for its registry: the error names the option and its value', async () => {
    const ports = ['--listen=127.0.0.1:0', '--http=127.0.0.1:0'];
    const { status, stderr } = await henge(['serve', ...ports, '--registry=dir:/proc/none/registry']);
    expect({ status, stderr }).toMatchObject({
      status: 2,
      stderr: expect.stringMatching(/^henge: --registry dir:\/proc\/none\/registry: ENOENT.*'\/proc\/none'\n$/),
    });
  });

  test('if its Unix socket cannot be made: the error names the option and its value', async () => {
    const ports = ['--listen=127.0.0.1:0', '--http=127.0.0.1:0', '--memory=32mb', registry];
    const { status, stderr } = await henge(['serve', ...ports, '--unix=/none/henge.sock']);
    expect({ status, stderr }).toMatchObject({
      status: 2,
      stderr: expect.stringMatching(/^henge: --unix \/none\/henge\.sock: listen E/),
    });
  });

  test('if its name or port is in use, or it has another --rf than the cluster', async () => {
    await using daemon = await TestDaemon.start(folder.path, '--workers=1');
    const free = ['--listen=127.0.0.1:0', '--http=127.0.0.1:0', '--memory=32mb', '--workers=1', registry];
    const attempt = async (...words: readonly string[]) => {
      const { status, stdout, stderr } = await henge(['serve', ...free, ...words]);
      return `${status} ${stdout}${stderr}`;
    };
    expect(await attempt('--name=a')).toMatch(/^2 [\s\S]*node a of the cluster in .* runs already/);
    expect(await attempt('--name=b', '--rf=5')).toMatch(/^2 .*--rf is 5 here but \d in.*henge rf 5/);
    expect(await attempt('--name=a', `--listen=${daemon.address}`)).toMatch(
      /^1 .*another one with --listen .*EADDRINUSE/,
    );
    expect(await attempt('--name=b', `--http=${new URL(daemon.http).host}`)).toMatch(/^1 .*another one with --http /);
  });

  test('twice at once with one new name: one joins, and the other ends with an error and changes nothing', async () => {
    await using _founder = await TestDaemon.start(folder.path, '--workers=1');
    const starts = [0, 1].map(() => TestDaemon.start(folder.path, '--workers=1', '--name=twin'));
    const twins = await Promise.allSettled(starts);
    const [winner, ...others] = twins.flatMap((twin) => (twin.status === 'fulfilled' ? [twin.value] : []));
    await using _winner = winner;
    expect(others).toEqual([]);
    const refused = twins.find((twin) => twin.status === 'rejected');
    expect(String(refused?.reason)).toContain('the daemon ended with 2');

    const cluster = await openRegistry(`dir:${folder.path}/registry`);
    const record = await cluster.get('members/twin');
    await cluster.close();
    expect(record?.value).toMatchObject({ address: winner?.address });
    const isMember = (line: LogLine): boolean => Number(line.epoch) > 1;
    await expect.poll(() => winner?.log.some((line) => line.event === 'topology' && isMember(line))).toBe(true);
  });
});

describe('over HTTP', () => {
  const folder = scratch();
  let daemon: TestDaemon;
  let client: Henge;
  beforeAll(async () => {
    daemon = await TestDaemon.start(folder.path, '--workers=2');
    client = await Henge.connect({ seeds: daemon.address });
  });
  afterAll(async () => {
    await client.close();
    await daemon[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });
  const ask = (path: string, options?: RequestInit) => fetch(`${daemon.http}${path}`, options);

  test('a node that serves is live and ready, and knows its topology', async () => {
    expect((await ask('/livez')).status).toBe(200);
    expect(await (await ask('/readyz')).json()).toEqual({ ready: true, reasons: [] });
    expect(await (await ask('/v1/topology')).json()).toMatchObject({
      epoch: 1,
      rf: 2,
      members: [{ name: 'a', number: 1, address: daemon.address, zone: 'default', weight: 1, state: 'in' }],
    });
  });

  test('bytes are returned as they were put, until they are deleted or expire', async () => {
    const body = Buffer.from([0, 255, 10, 13]);
    expect((await ask('/v1/cache/a%2Fb%FF', { method: 'PUT', body })).status).toBe(204);
    const got = await ask('/v1/cache/a%2Fb%FF');
    expect(Buffer.from(await got.arrayBuffer())).toEqual(body);
    expect(await client.get(Buffer.from('a/b\xff', 'latin1'))).toEqual(body);
    expect((await ask('/v1/cache/a%2Fb%FF', { method: 'DELETE' })).status).toBe(204);
    expect((await ask('/v1/cache/a%2Fb%FF')).status).toBe(404);
    expect((await ask('/v1/cache/a%2Fb%FF', { method: 'DELETE' })).status).toBe(404);

    await ask('/v1/cache/short?ttl=1h', { method: 'PUT', body });
    expect(await client.ttl('short')).toBeGreaterThan(3_500_000);
  });

  test('values of applications are returned with the content type of their encoding', async () => {
    const object = { a: [1, true], bytes: Buffer.from('Hi'), map: new Map([['big', 5n]]) };
    await client.setMany({ text: 'Grüße', number: 42, object });
    const shown = async (key: string) => {
      const response = await ask(`/v1/cache/${key}`);
      return [response.headers.get('content-type'), await response.text()];
    };
    expect(await shown('text')).toEqual(['text/plain; charset=utf-8', 'Grüße']);
    expect(await shown('number')).toEqual(['text/plain; charset=utf-8', '42']);
    const json = '{"a":[1,true],"bytes":{"base64":"SGk="},"map":{"big":"5"}}';
    expect(await shown('object')).toEqual(['application/json; charset=utf-8', json]);
  });

  test('wrong requests are refused with the right status', async () => {
    const status = async (path: string, options?: RequestInit) => (await ask(path, options)).status;
    expect(await status('/v1/cache/', { method: 'PUT', body: 'x' })).toBe(400);
    expect(await status('/v1/cache/100%', { method: 'PUT', body: 'x' })).toBe(400);
    expect(await status('/v1/cache/k?ttl=soon', { method: 'PUT', body: 'x' })).toBe(400);
    expect(await status('/v1/cache/k', { method: 'POST', body: 'x' })).toBe(405);
    expect(await status('/v1/topology', { method: 'DELETE' })).toBe(405);
    expect(await status('/nowhere')).toBe(404);
  });

  test('a body larger than the largest value is refused before it has arrived completely', async () => {
    const status = await new Promise<number | undefined>((resolve, reject) => {
      const put = request(`${daemon.http}/v1/cache/large`, { method: 'PUT' }, (response) =>
        resolve(response.statusCode),
      );
      put.on('error', reject);
      put.write(Buffer.alloc(1_048_577));
    });
    expect(status).toBe(413);
  });

  test('probes are served despite unfinished requests and values that inflate', async () => {
    const zeros = await Henge.connect({ seeds: daemon.address, compression: 'deflate' });
    await zeros.set('zeros', { text: '0'.repeat(24 * 2 ** 20) });
    await zeros.close();
    const { hostname, port } = new URL(daemon.http);
    const head = 'PUT /v1/cache/slow HTTP/1.1\r\nhost: a\r\ncontent-length: 1000\r\n\r\nbegun';
    const unfinished = Array.from({ length: 1_200 }, () => connect(Number(port), hostname));
    for (const socket of unfinished) socket.on('error', () => undefined);
    for (const socket of unfinished) socket.write(head);
    await Promise.all(unfinished.map((socket) => once(socket, 'connect')));
    // The node closes its oldest connections to admit these, so the ones that fetch has kept cannot be used.
    const statusOf = async (path: string, timeoutMs = 60_000): Promise<number | undefined> => {
      const asked = request(`${daemon.http}${path}`, { agent: false, signal: AbortSignal.timeout(timeoutMs) }).end();
      const [response] = await once(asked, 'response');
      response.destroy();
      return response.statusCode;
    };
    const inflated = Array.from({ length: 12 }, () => statusOf('/v1/cache/zeros'));
    expect(await statusOf('/livez', 5_000)).toBe(200);
    expect(new Set(await Promise.all(inflated))).toEqual(new Set([200]));
    expect(await statusOf('/readyz')).toBe(200);
    for (const socket of unfinished) socket.destroy();
  });

  test('the histogram of a command counts every request, and its last bucket has all of them', async () => {
    const count = (): Promise<number> => daemon.metric('henge_command_duration_seconds_count{command="get"}');
    const before = await count();
    for (let i = 0; i < 3; i++) await client.get('timed');
    expect(await count()).toBe(before + 3);
    expect(await daemon.metric('henge_command_duration_seconds_bucket{command="get",le="+Inf"}')).toBe(before + 3);
  });
});
