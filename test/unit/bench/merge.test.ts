import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { mergeFiles } from '../../../bench/merge.js';
import { renderSummary } from '../../../bench/publish/summary.js';
import { RESULT } from '../../../bench/publish.js';
import { type Report, readReport } from '../../../src/bench/report/index.js';

const stored = await readReport(RESULT);

function merge(base: Report, later: Report): Promise<Report> {
  const folder = mkdtempSync(join(tmpdir(), 'henge-merge-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [first, second] = [join(folder, 'base.json'), join(folder, 'later.json')];
  writeFileSync(first, JSON.stringify(base));
  writeFileSync(second, JSON.stringify(later));
  return mergeFiles(first, second);
}

test('a part that was measured again replaces its figures alone, and names its commit and date', async () => {
  const cases = stored.cases.filter(({ id }) => id === 'join/duration').map((one) => ({ ...one, title: 'again' }));
  const head = { at: '2030-01-02T00:00:00Z', command: 'compare --only join --json x', versions: { henge: '1 (abc)' } };
  const base = { ...stored, notes: ['The part "join" failed and is missing: why', 'Stays.'] };
  const report = await merge(base, { ...stored, ...head, cases, curves: [], timelines: [], notes: [] });
  expect(report.cases).toEqual(stored.cases.map((one) => (one.id === 'join/duration' ? cases[0] : one)));
  expect(report.notes).toEqual([
    'Stays.',
    'Measured in a later run: compare --only join, on 2030-01-02, with henge 1 (abc).',
  ]);
  expect(renderSummary(report)).toContain('with some parts from a later run');
});

const GAPS = {
  slow: 'A slow node was not measured reliably: the machine was busy.',
  goodput: 'Goodput was not measured: it needs root.',
  forwarding: 'Forwarding was not measured, since it needs redis-benchmark.',
  hits: 'The hit ratio was not measured: counters do not fill a cache.',
  'next-deployed': 'The part "next-deployed" was not measured: it needs root.',
};

test.each(Object.entries(GAPS))('only the later run says whether %s was measured', async (part, gap) => {
  const base = { ...stored, notes: Object.values(GAPS) };
  const later = { ...stored, command: `compare --only ${part}`, notes: [] };
  expect((await merge(base, later)).notes?.slice(0, -1)).toEqual(base.notes.filter((note) => note !== gap));
  expect((await merge(base, { ...later, notes: [gap] })).notes).toContain(gap);
});

test('a note replaces the one that begins with the same two sentences', async () => {
  const base = { ...stored, notes: ['Hosts. Cores. No cluster.', 'Hosts. Memory.'] };
  const { notes } = await merge(base, { ...stored, notes: ['Hosts. Cores. A cluster.'] });
  expect(notes?.slice(0, -1)).toEqual(['Hosts. Memory.', 'Hosts. Cores. A cluster.']);
});

test('a quick run, or one of another machine, is refused', async () => {
  await expect(merge(stored, { ...stored, isQuick: true })).rejects.toThrow('--quick');
  await expect(merge(stored, { ...stored, machine: { ...stored.machine, cores: 999 } })).rejects.toThrow('machines');
});
