import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { ROOT } from '../../../rig/paths.js';
import { loadWorkload, PRESETS, planOf } from '../../../src/bench/workload/index.js';

const PAGE = readFileSync(join(ROOT, 'docs/reference/benchmarks.md'), 'utf8');
const folder = mkdtempSync(join(tmpdir(), 'workload-manual-'));
afterAll(() => rmSync(folder, { recursive: true }));

const blocks = (language: string) =>
  Array.from(PAGE.matchAll(new RegExp(`\`\`\`${language}\n([^\`]+)\`\`\``, 'g')), ([, text = '']) => text);

function load(text: string) {
  writeFileSync(join(folder, 'shop.yaml'), text);
  return loadWorkload(join(folder, 'shop.yaml'));
}

test('every workload in the manual runs', async () => {
  writeFileSync(join(folder, 'products.jsonl'), '{"name":"lamp"}\n');
  writeFileSync(join(folder, 'monday.csv'), blocks('csv').join(''));
  const operations = [];
  for (const text of blocks('yaml')) {
    const plan = planOf(await load(text), { seed: 1, prefix: 'run' });
    const { kind, value } = Array.from({ length: 200 }, plan.next).find((each) => each.value !== undefined) ?? {};
    operations.push([kind, value]);
  }
  expect(operations).toEqual([
    ['set', expect.any(Buffer)],
    ['set', { name: 'lamp', _n: expect.any(Number) }],
    ['getOrSet', expect.objectContaining({ length: 2_048 })],
  ]);
});

test("the manual's error message is the real one", async () => {
  const [[example = ''], [message = '']] = [blocks('yaml'), blocks('text')];
  await expect(load(example.replace('getMany', 'getmany'))).rejects.toThrow(`/${message.trim()}`);
});

test.each(PRESETS)('the manual has the keys and the mix of %s', async (preset) => {
  const { keys, mix } = await loadWorkload(preset);
  const row = PAGE.split('\n').find((line) => line.startsWith(`| \`${preset}\` |`));
  expect(row).toContain(`| ${keys.toLocaleString('en-US')}`);
  for (const [kind, share] of Object.entries(mix)) expect(row).toContain(` ${Math.round(share * 100)} % \`${kind}\``);
});
