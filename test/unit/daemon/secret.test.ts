import { mkdirSync, writeFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { scratch } from '../../../rig/folders.js';
import { secretsInFile } from '../../../src/daemon/auth/secret.js';

const folder = scratch();
afterAll(() => folder[Symbol.dispose]());

test('a secret is read from its file, and refused if it is too short', async () => {
  mkdirSync(`${folder.path}/files`);
  writeFileSync(`${folder.path}/files/good`, 'sixteen letters!\n');
  writeFileSync(`${folder.path}/files/short`, 'fifteen letters\n');
  const from = async (name: string) => (await secretsInFile(`${folder.path}/files/${name}`))[0];
  expect(await from('good')).toBe('sixteen letters!');
  await expect(from('short')).rejects.toThrow(/a secret has at least 16 characters/);
  await expect(from('missing')).rejects.toThrow(/--secret-file cannot be read: .*ENOENT/);
});
