/** The procedures of docs/operating/security.md that replace the cluster's secret and its certificate authority. */
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { henge } from '../../rig/command.js';
import { Henge } from '../../src/client/index.js';
import { ownCredentials } from '../../src/daemon/auth/authenticator.js';
import { dialPeer } from '../../src/daemon/auth/peer-dial.js';
import { KEYS, RestartableNodes } from '../support/restartable.js';
import { SteadyLoad } from '../support/steady-load.js';

const SLOW = { timeout: 180_000, tags: ['slow'] };
const LOAD_KEYS = KEYS.slice(0, 40).map((key) => `load-${key}`);
const failure = (text: string) => ({ status: expect.toBeOneOf([1, 2]), stderr: expect.stringContaining(text) });

async function succeeds(...words: readonly string[]): Promise<string> {
  const finished = await henge(words);
  expect(finished).toMatchObject({ status: 0 });
  return finished.stdout.trim();
}

async function expectNoHarm(load: SteadyLoad, nodes: RestartableNodes): Promise<void> {
  await load.goesOn(LOAD_KEYS.length);
  await load.stop();
  expect([load.failures, load.lastFailure, await load.lost()]).toEqual([0, undefined, []]);
  expect(await nodes.values()).toEqual(KEYS);
}

test('the secret is replaced under load, in nodes with and without an arena', SLOW, async () => {
  await using nodes = new RestartableNodes('a');
  const [file, users, old] = [nodes.path('secret'), nodes.path('users.json'), 'a secret that has\ntwo lines'];
  const words = [`--registry=dir:${nodes.path('registry')}`, `--secret-file=${file}`, `--users=${users}`];
  writeFileSync(file, `${old}\n`);
  const password = await succeeds('user', 'add', 'app', `--file=${users}`);
  nodes.clientOptions = { user: 'app', password };
  const expectHttpToServe = async (): Promise<void> => {
    const headers = { authorization: `Basic ${btoa(`app:${password}`)}` };
    for (const { http } of [nodes.node('a'), nodes.node('b')]) {
      const get = async (path: string) => (await fetch(`${http}${path}`, { headers })).text();
      for (const key of KEYS.slice(0, 10)) expect(await get(`/v1/cache/${key}`)).toBe(key);
    }
  };
  await nodes.start('ab', ...words);
  await nodes.fill();
  await using client = await nodes.connect();
  const load = new SteadyLoad(client, LOAD_KEYS, 'one');

  await succeeds('secret', 'rotate', file);
  await nodes.restart('a', ...words);
  await expectHttpToServe();
  // Node b has only the old secret, and signs in with it to ask for a's figures.
  await (await Henge.connect({ seeds: [nodes.node('a').address], ...ownCredentials(old) })).close();
  await succeeds('secret', 'finish', file);
  expect(await nodes.refused('c', ...words)).toMatchObject(failure('first restart b with both secrets'));
  await nodes.restart('b', ...words, `--secret-file=${file}.both`);
  await nodes.restart('a', ...words);
  await expectHttpToServe();
  await nodes.restart('b', ...words);

  await expectNoHarm(load, nodes);
  expect(nodes.event('a', 'arena')).toMatchObject({ origin: 'warm' });
  const { address } = nodes.node('a');
  const dialling = dialPeer({ address, number: 1, self: { name: 'b', number: 2 }, secret: old });
  await expect(dialling).rejects.toThrow('different secrets');
  await expect(Henge.connect({ seeds: [address], ...ownCredentials(old) })).rejects.toThrow('password is wrong');
  writeFileSync(file, old);
  expect(await nodes.refused('c', ...words)).toMatchObject(failure('--secret-file is not the secret'));
});

test("a folder's own secret is replaced, and the arena stays", { timeout: 120_000 }, async () => {
  await using nodes = new RestartableNodes();
  const folder = `dir:${nodes.path('registry')}`;
  await nodes.start('a', `--registry=${folder}`);
  await nodes.fill();

  await succeeds('secret', 'rotate', folder);
  expect(await henge(['secret', 'finish', folder])).toMatchObject(failure('first restart all of them'));
  await nodes.restart('a', `--registry=${folder}`);
  expect(nodes.event('a', 'previous-secret')).toBeDefined();
  await succeeds('secret', 'finish', folder);
  await nodes.restart('a', `--registry=${folder}`);

  expect(nodes.event('a', 'previous-secret')).toBeUndefined();
  expect(await nodes.values()).toEqual(KEYS);
});

test('the certificate authority is replaced under load', SLOW, async () => {
  await using nodes = new RestartableNodes();
  const [old, next] = [nodes.path('certs'), nodes.path('new-certs')];
  for (const dir of [old, next]) await succeeds('cert', 'node', `--dir=${dir}`);
  const [oldCa, newCa] = [readFileSync(`${old}/ca.crt`, 'utf8'), readFileSync(`${next}/ca.crt`, 'utf8')];
  const tls = [`--tls-cert=${old}/node.crt`, `--tls-key=${old}/node.key`, `--tls-ca=${old}/ca.crt`];
  const words = [`--registry=dir:${nodes.path('registry')}`, ...tls];
  const reload = async (name: string): Promise<void> => {
    const node = nodes.node(name);
    const from = node.log.length;
    node.signal('SIGHUP');
    await vi.waitFor(() => expect(node.log.slice(from).map(({ event }) => event)).toContain('certificates'), 30_000);
  };
  nodes.clientOptions = { tls: { ca: oldCa + newCa } };
  await nodes.start('ab', ...words);
  await nodes.fill();
  await using client = await nodes.connect();
  const load = new SteadyLoad(client, LOAD_KEYS, 'one');

  writeFileSync(`${old}/ca.crt`, oldCa + newCa);
  for (const name of 'ab') await reload(name);
  for (const file of ['node.key', 'node.crt']) copyFileSync(`${next}/${file}`, `${old}/${file}`);
  for (const name of 'ab') await reload(name);
  writeFileSync(`${old}/ca.crt`, newCa);
  await nodes.restart('ab', ...words);

  nodes.clientOptions = { tls: { ca: newCa } };
  await expectNoHarm(load, nodes);
  await expect(Henge.connect({ seeds: [nodes.node('a').address], tls: { ca: oldCa } })).rejects.toThrow(/certificate/);
});
