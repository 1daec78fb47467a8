/** Adapters and commands find a node with users and mutual TLS by the same variables, or by its configuration file. */
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { Connection } from '../../src/adapters/base/connection.js';
import { connect } from '../../src/adapters/next/environment.js';
import { Log } from '../../src/adapters/next/log.js';
import { Henge } from '../../src/client/index.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { withVariables } from '../../src/system/environment.js';
import { TestAuthority } from '../support/certificates.js';
import { TestDaemon } from '../support/daemon.js';

const folder = scratch();
const authority = new TestAuthority(folder.path);
const config = `${folder.path}/henge.json`;
let node: TestDaemon;
let variables: Record<string, string>;

beforeAll(async () => {
  const [users, secretFile] = [`${folder.path}/users.json`, `${folder.path}/secret`];
  writeUsers(users, { app: userWith('"word"', { roles: ['read', 'write'], prefixes: [''] }) });
  writeFileSync(secretFile, 'the secret of this cluster');
  const [own, app] = [authority.issue('a', { hosts: ['henge'] }), authority.issue('app')];
  const words = [`--users=${users}`, `--secret-file=${secretFile}`, '--tls-client-auth', ...authority.wordsFor(own)];
  node = await TestDaemon.start(folder.path, ...words);
  const tls = { tlsCa: authority.file, tlsCert: own.cert, tlsKey: own.key };
  writeFileSync(config, JSON.stringify({ listen: node.address, users, secretFile, ...tls }));
  variables = {
    HENGE_URL: ' ',
    HENGE_SEEDS: `"${node.address}"`,
    HENGE_USER: 'app\r',
    HENGE_PASSWORD: '"word"',
    HENGE_TLS_CA: authority.file,
    HENGE_TLS_CERT: app.cert,
    HENGE_TLS_KEY: app.key,
    HENGE_TLS_NAME: 'henge',
  };
}, 60_000);
afterEach(() => void vi.unstubAllEnvs());
afterAll(async () => {
  await node[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

function setVariables(more: Record<string, string | undefined> = {}): void {
  for (const [name, value] of Object.entries({ ...variables, ...more })) vi.stubEnv(name, value);
}

test('commands, Next.js and the other adapters read the same variables', async () => {
  setVariables();
  expect(await henge(['set', 'next:key', 'value', '--deadline=10s'], variables)).toMatchObject({ status: 0 });
  const next = connect(new Log());
  await using _client = next?.client as Henge;
  expect(await next?.get('key', { deadlineMs: 10_000 })).toBe('value');
  for (const source of [undefined, node.address]) {
    const connection = new Connection(source, { deadlineMs: 10_000 });
    expect(await connection.run((client) => client.get('next:key'))).toBe('value');
    await connection.close();
  }
});

test('a running client takes up a renewed certificate', async () => {
  const { cert, key } = authority.issue('late', { endsInMs: -60_000 });
  setVariables({ HENGE_TLS_CERT: cert, HENGE_TLS_KEY: key });
  await using cache = new Henge(withVariables({}));
  await expect(cache.has('none')).rejects.toThrow();
  authority.issue('late');
  await expect.poll(() => cache.has('none'), { timeout: 25_000 }).toBe(false);
}, 30_000);

test('options and the URL win over variables, and another cluster gets none', () => {
  setVariables({ HENGE_URL: 'henge://other:secret@cache?forward=never', HENGE_FORWARD: 'always' });
  const expected = { user: 'other', password: 'secret', forward: 'never', tls: false };
  expect(withVariables({ tls: false })).toMatchObject(expected);
  expect(withVariables({ seeds: 'elsewhere' })).toEqual({ seeds: 'elsewhere' });
});

test.each([
  [{ HENGE_TLS_CA: '/no/ca.crt' }, '/no/ca.crt cannot be read'],
  [{ HENGE_TLS_KEY: readFileSync(authority.file, 'utf8') }, /^give the path of a PEM file, not its content$/],
  [{ HENGE_TLS_KEY: '' }, 'must be given together'],
  [{ HENGE_PASSWORD: undefined }, 'HENGE_PASSWORD is not set'],
  [{ HENGE_FORWARD: 'yes' }, 'forward'],
  [{ HENGE_ADDRESS_MAP: 'a' }, 'HENGE_ADDRESS_MAP takes entries'],
])('a wrong variable is refused with its cause (%#)', (wrong, cause) => {
  setVariables(wrong);
  expect(() => new Henge(withVariables({}))).toThrow(cause);
});

test("a node's configuration makes a command an admin, unless it has a user", async () => {
  const words = ['losses', '--acknowledge', '--deadline=10s', '--config', config];
  expect(await henge(words, { HENGE_SEEDS: '127.0.0.1:1' })).toMatchObject({ status: 0 });
  expect(await henge(words, variables)).toMatchObject({ status: 1, stderr: expect.stringContaining('admin') });
  for (const wrong of ['--seeds=127.0.0.1:1', '--config=', '--config=/no/henge.yaml']) {
    expect(await henge([...words, wrong])).toMatchObject({ status: 2 });
  }
});
