/** The hash seed outlives the secrets, and the registry shows neither. */
import { expect, test } from 'vitest';
import { PermanentRecords } from '../../../src/cluster/control/permanent.js';
import { foundingTopology } from '../../../src/cluster/index.js';
import { type Secrets, secretFingerprint, secretsIn, secretsText } from '../../../src/daemon/auth/secret.js';
import { admitSecrets } from '../../../src/daemon/membership/cluster-secret.js';
import { DraftRecords } from '../../../src/daemon/registry/migrations/dry-run.js';

const BASE = ['a', 'b'].map((name, at) => ({ name, number: at + 1, zone: 'z', weight: 1 }));
const TOPOLOGY = foundingTopology(BASE, { cluster: 'c' });
const CONFIG = { cluster: 'c', rf: 2, maxValue: 9, secretFingerprint: secretFingerprint('first') };

async function cluster() {
  const registry = new DraftRecords('etcd:test');
  await registry.put('config', CONFIG, 0);
  await registry.put('topology', TOPOLOGY, 0);
  const start = async (name: string, ...secrets: Secrets): Promise<bigint> => {
    const { hashSeed, ownSecret: secret } = await admitSecrets(registry, secrets, name);
    const base = BASE.find((member) => member.name === name);
    const record = { ...base, address: '', wanted: 'in', incarnation: '', ...(secret && { secret }) };
    await registry.put(`members/${name}`, record, 0);
    return hashSeed;
  };
  return { registry, start };
}

test('the seed stays over two replacements, and earlier secrets are refused', async () => {
  const { registry, start } = await cluster();
  const seed = await start('a', 'first');
  const rounds: readonly Secrets[] = [['second', 'first'], ['second'], ['third', 'second'], ['third']];
  for (const secrets of rounds) for (const name of 'ab') expect(await start(name, ...secrets)).toBe(seed);

  for (const secret of ['first', 'second']) await expect(start('a', secret)).rejects.toThrow('is not the secret');
  const stored = JSON.stringify(await registry.list(''));
  for (const hidden of [seed.toString(16), 'third']) expect(stored).not.toContain(hidden);
});

test('a member that went back to the old secret holds up the second round', async () => {
  const { start } = await cluster();
  for (const name of 'ab') await start(name, 'second', 'first');
  await start('b', 'first');
  await expect(start('a', 'second')).rejects.toThrow('first restart b with both secrets');
});

test('running nodes put the new secret back into a registry from an old backup', async () => {
  const { registry, start } = await cluster();
  for (const name of 'ab') await start(name, 'second', 'first');
  await start('a', 'second');
  const events = { changed: () => {}, outranked: () => {}, unreadable: () => {} };
  const known = new PermanentRecords({ revision: 1, value: TOPOLOGY }, events);
  expect(known.take('config', await registry.get('config'))).toBe(false);
  expect(known.take('config', { key: 'config', revision: 9, value: CONFIG })).toBe(true);
});

test.for<Secrets>([['one\ntwo'], ['one\r\ntwo', 'three\nfour'], ['previous-secret: one', 'two', 'three']])(
  'secrets of several lines are read as they were written (%#)',
  (secrets) => expect(secretsIn(secretsText(secrets))).toEqual(secrets),
);
