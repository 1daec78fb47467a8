/** The files that `henge init` writes, and what later runs keep. init-machines.test.ts runs them. */
import { X509Certificate } from 'node:crypto';
import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { loadConfig } from '../../src/daemon/index.js';

const THREE = ['a=10.0.0.1', 'b=10.0.0.2', 'c=10.0.0.3'];

function workplace() {
  const folder = scratch();
  const dir = join(folder.path, 'cluster');
  const run = (...words: readonly string[]) => henge(['init', '--dir', dir, ...words]);
  const init = async (...words: readonly string[]) => {
    const { status, stdout, stderr } = await run('--json', ...words);
    expect(status, stderr).toBe(0);
    return JSON.parse(stdout) as { url: string; steps: string[]; warnings: string[]; machines: { state: string }[] };
  };
  const read = (name: string) => readFileSync(join(dir, name), 'utf8');
  const names = () => readdirSync(dir, { recursive: true, encoding: 'utf8' });
  const files = () =>
    Object.fromEntries(names().flatMap((name) => (statSync(join(dir, name)).isFile() ? [[name, read(name)]] : [])));
  return { ...folder, dir, run, init, read, files };
}

test("private files are the owner's alone, no machine gets an authority's key, and a folder can move", async () => {
  using place = workplace();
  const { url } = await place.init(...THREE, '--zone', 'a=01', '--memory', '64mb', '--rf', '3');

  expect(url).toMatch(/^henges:\/\/app:[\w-]{24}@10.0.0.1:7411,10.0.0.2:7411,10.0.0.3:7411$/);
  for (const [name, content] of Object.entries(place.files())) {
    if (/secret|\.(key|json|env)$/.test(name)) expect(statSync(join(place.dir, name)).mode & 0o777, name).toBe(0o600);
    if (!name.includes('/')) continue;
    for (const key of ['ca.key', 'machines-ca.key']) expect(content).not.toContain(place.read(key));
  }
  expect(new X509Certificate(place.read('a/node.crt')).subject).toBe('OU=a');
  const moved = join(place.path, 'moved $& on');
  renameSync(join(place.dir, 'a'), moved);
  const { config } = loadConfig({ flags: { config: join(moved, 'henge.yaml') }, environment: {} });
  expect(config).toMatchObject({ zone: '01', memory: 64 * 2 ** 20, rf: 3, secretFile: join(moved, 'secret') });
});

test('later runs add machines, and keep secrets, certificates and edited files', async () => {
  using place = workplace();
  await place.init(...THREE, '--memory', '64mb');
  appendFileSync(join(place.dir, 'b/henge.yaml'), 'weight: 2\n');
  rmSync(join(place.dir, 'ca.key'));
  const before = place.files();

  await place.init(...THREE);
  expect(place.files()).toEqual(before);

  const { machines } = await place.init('d=10.0.0.4');
  expect(machines.map(({ state }) => state)).toEqual(['unchanged', 'unchanged', 'unchanged', 'new']);
  for (const name of ['secret', 'users.json', 'ca.crt']) expect(place.read(`d/${name}`)).toBe(before[name]);
  expect(place.read('d/henge.yaml')).toContain('64mb');

  const { warnings } = await place.init('--memory', '1gb');
  expect(place.read('a/henge.yaml')).toContain('1gb');
  expect(place.read('b/henge.yaml')).toBe(before['b/henge.yaml']);
  expect(warnings).toEqual([expect.stringContaining('b/henge.yaml was edited')]);

  await place.init('a=10.0.0.1', '--renew');
  expect(place.read('a/node.crt')).not.toBe(before['a/node.crt']);
  expect(place.read('c/node.crt')).toBe(before['c/node.crt']);
});

test('a file that an edited configuration names is reported unless it will be installed', async () => {
  using place = workplace();
  await place.init(...THREE, 'd=10.0.0.4', 'e=10.0.0.5');
  const paths = { a: '$CONFIG_DIR/q', b: '/etc/henge/q', c: '$CONFIG_DIR/none', d: '$CONFIG_DIR/../a/q', e: 'q' };
  for (const [name, path] of Object.entries(paths)) {
    appendFileSync(join(place.dir, name, 'henge.yaml'), `quotaFile: ${path}\n`);
    writeFileSync(join(place.dir, name, 'q'), 'quotas: []');
  }
  const { warnings } = await place.init();
  expect(warnings.flatMap((text) => /(\w)\/henge.yaml names/.exec(text)?.[1] ?? [])).toEqual(['c', 'd', 'e']);
});

test('a refused run writes nothing, and a lost secret or key is not replaced', async () => {
  using place = workplace();
  const other = join(place.path, 'other');
  writeFileSync(other, 'the secret of another cluster');
  for (const words of [[], ['a=10.0.0.1', 'b=127.0.0.1'], [...THREE, '--etcd-ca', other]]) {
    expect((await place.run(...words)).status).toBe(2);
  }
  expect(readdirSync(place.path)).toEqual(['other']);

  await place.init(...THREE);
  mkdirSync(join(place.dir, 'foreign'));
  const expectRefusal = async (message: string, ...words: readonly string[]) => {
    const before = place.files();
    expect((await place.run(...words)).stderr).toContain(message);
    expect(place.files()).toEqual(before);
  };
  await expectRefusal('never replaced', '--secret-file', other);
  await expectRefusal('does not list it', 'foreign=10.0.0.4');
  rmSync(join(place.dir, 'machines-ca.key'));
  await expectRefusal('machines-ca.key is missing', 'd=10.0.0.4');
  rmSync(join(place.dir, 'secret'));
  await expectRefusal('secret is missing');
});

test('an existing secret, users and etcd are taken', async () => {
  using place = workplace();
  const [secret = '', users = '', ca = ''] = ['secret', 'users.json', 'ca.crt'].map((name) => join(place.path, name));
  writeFileSync(secret, 'the secret of one node\n');
  await henge(['user', 'add', 'app', '--file', users]);
  await henge(['cert', 'etcd', '--dir', place.path]);

  const etcd = ['--etcd', 'https://henge:hidden@etcd.example.com:2379', '--etcd-ca', ca];
  const summary = await place.init(...THREE, '--secret-file', secret, '--users', users, ...etcd);

  expect(place.read('b/secret')).toBe('the secret of one node\n');
  const { app } = JSON.parse(readFileSync(users, 'utf8'));
  expect(JSON.parse(place.read('b/users.json'))).toEqual({ app, admin: expect.anything() });
  expect(summary.url).toMatch(/^henges:\/\/app@/);
  expect(JSON.stringify(summary)).not.toContain('hidden');
  expect(place.read('b/ca.crt')).toBe(place.read('ca.crt') + readFileSync(ca, 'utf8'));
  expect(Object.keys(place.files()).filter((name) => /etcd\.(yaml|service)/.test(name))).toEqual([]);
});
