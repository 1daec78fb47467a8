import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, it } from 'vitest';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const CASES = 'test/support/stuck-runs';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'henge-stuck-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

function node(...words: string[]): Promise<{ status: unknown; output: string }> {
  const files = { TMPDIR: folder, ORPHAN_FILE: join(folder, 'orphan'), HENGE_RESULTS: join(folder, 'results') };
  const env = { PATH: process.env.PATH, NO_COLOR: '1', ...files };
  return new Promise((resolve) => {
    execFile(process.execPath, words, { cwd: ROOT, env }, (error, stdout, stderr) =>
      resolve({ status: error?.code ?? 0, output: stdout + stderr }),
    );
  });
}

async function vitest(workers: number, ...names: string[]) {
  const options = [`--config=${join(ROOT, CASES, 'vitest.config.mjs')}`, `--maxWorkers=${workers}`];
  const ended = await node('node_modules/vitest/vitest.mjs', 'run', ...options, ...names.map((name) => `${name}.case`));
  const { passed, failures } = JSON.parse(readFileSync(join(folder, 'results'), 'utf8'));
  return { ...ended, passed, failures: failures.toSorted() };
}

function isOrphanRunning(): boolean {
  const pid = Number(readFileSync(join(folder, 'orphan'), 'utf8'));
  try {
    return !/^State:\s*Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false; // It has gone.
  }
}

it('ends workers that hang in an import, a hook or a loop, with their processes, and runs the rest', async () => {
  const { status, output, passed, failures } = await vitest(2, 'hook', 'import', 'loop', 'patient');
  expect(output).toMatch(/FAIL hook.case.mjs made no progress .* in a hook/);
  expect(output).toMatch(/FAIL import.case.mjs made no progress .* while it was imported/);
  expect(output).toMatch(/FAIL loop.case.mjs made no progress .* the test "loops"/);
  expect(failures).toEqual(['hook.case.mjs', 'import.case.mjs', 'loop.case.mjs']);
  expect({ status, passed }).toEqual({ status: 1, passed: 1 });
  await expect.poll(isOrphanRunning).toBe(false);
});

it('fails a run whose worker does not exit, though all its tests have passed', async () => {
  const { status, output, passed } = await vitest(1, 'exit');
  expect(output).toMatch(/FAIL exit.case.mjs made no progress .* after its tests/);
  expect({ status, passed }).toEqual({ status: 1, passed: 1 });
});

it('fails a file that leaves globals replaced, names them, and restores them for the next file', async () => {
  const { status, output, failures } = await vitest(1, 'leak', 'refused', 'skipped');
  expect(/leak.case.mjs left globals replaced: (.*)/.exec(output)?.[1]?.split(', ').toSorted()).toEqual([
    'Array.prototype.copyWithin',
    'Date.now',
    'Math.random',
    'console.table',
    'globalThis.leftBehind',
    'globalThis.setInterval',
    'node:dns.lookup',
    'node:fs/promises.readFile',
    'node:net.Socket.prototype.connect',
    'performance.now',
    'process.emitWarning',
    'process.env.LEFT_BEHIND',
  ]);
  expect(output).toContain('skipped.case.mjs left globals replaced: Math.random');
  expect({ status, failures }).toEqual({ status: 1, failures: ['leak.case.mjs', 'skipped.case.mjs'] });
});

it('ends a script at its time limit, with its processes, and names them', async () => {
  const { status, transcript } = JSON.parse((await node(`${CASES}/step.mjs`)).output);
  expect(status).toBeNull();
  expect(transcript).toMatch(/FAIL .*step.mjs stuck did not end within/);
  await expect.poll(isOrphanRunning).toBe(false);
});
