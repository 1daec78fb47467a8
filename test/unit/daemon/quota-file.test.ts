/** The file of `--quota-file`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { scratch } from '../../../rig/folders.js';
import { readQuotaFile } from '../../../src/daemon/membership/quota-file.js';

function read(text: string) {
  using folder = scratch();
  writeFileSync(join(folder.path, 'quotas.yaml'), text);
  return readQuotaFile(join(folder.path, 'quotas.yaml'));
}

test.for(['quotas:', 'quotas: []', '{ "quotas": null }'])('the file %j declares no quota', (text) => {
  expect(read(text)).toEqual([]);
});

test('prefixes are taken letter by letter, and limits may be empty', () => {
  expect(read('quotas:\n- { prefix: 007, min: 30%, max: }\n- prefix: https://a/\n  max:\u00a04096')).toEqual([
    { prefix: '007', min: { share: 0.3 }, isDeclared: true },
    { prefix: 'https://a/', max: { bytes: 4_096 }, isDeclared: true },
  ]);
});

test.for([
  ['', 'it is empty'],
  ['quota: []', 'no key "quota"'],
  ['- { prefix: a, min: 1% }', 'must hold quotas'],
  ['quotas: { a: { min: 1% } }', 'must be a list'],
  ['quotas: [a]', 'quota 1 has no prefix'],
  ['quotas: [{ prefix: a }]', 'no limit'],
  ['quotas: [{ prefix: a, mni: 1% }]', 'unknown key "mni"'],
  ['quotas: [{ prefix: a, min: 30 }]', `min of 'a' is "30": the number lacks its unit`],
  ['quotas: [{ prefix: a, min: 2%, max: 1% }]', 'above its maximum'],
  ['quotas: [{ prefix: a, min: 2% }, { prefix: a, max: 3% }]', 'listed twice'],
] as const)('the file %j is refused', ([text, why]) => {
  expect(() => read(text)).toThrow(why);
});
