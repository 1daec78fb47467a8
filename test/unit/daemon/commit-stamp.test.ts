/** The commit in a build is that of its own sources, however they were obtained. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { ROOT } from '../../../rig/paths.js';

const scratch = mkdtempSync(join(tmpdir(), 'commit-stamp-'));
afterAll(() => rmSync(scratch, { recursive: true }));

const git = (cwd: string, ...words: string[]) =>
  execFileSync('git', ['-c', 'user.name=t', '-c', 'user.email=t@example.com', ...words], {
    cwd,
    env: { PATH: process.env.PATH },
    encoding: 'utf8',
  }).trim();

function commit(folder: string): string {
  git(folder, 'add', '.');
  git(folder, 'commit', '-q', '--allow-empty', '-m', folder);
  return git(folder, 'rev-parse', 'HEAD').slice(0, 8);
}

function sourcesIn(parent: string): string {
  const folder = mkdtempSync(join(parent, 'henge-'));
  mkdirSync(join(folder, 'src'));
  for (const file of ['scripts/commit.mjs', '.gitattributes']) cpSync(join(ROOT, file), join(folder, file));
  // These tests may run in a source archive, where git has filled the placeholder in.
  const script = join(folder, 'scripts/commit.mjs');
  writeFileSync(script, readFileSync(script, 'utf8').replace(/'[\da-f]{40,}'/, "'$$Format:%H$$'"));
  return folder;
}

function clone(): { folder: string; head: string } {
  const folder = sourcesIn(scratch);
  git(folder, 'init', '-q');
  return { folder, head: commit(folder) };
}

/** The stamp, or the error message. */
function stampOf(folder: string, variables: Record<string, string> = {}): string {
  const target = mkdtempSync(join(scratch, 'dist-'));
  const code = `import('./scripts/commit.mjs').then((m) => m.stampCommit('.', ${JSON.stringify(target)}))`;
  const env = { PATH: process.env.PATH, ...variables };
  const { stderr } = spawnSync(process.execPath, ['-e', code], { cwd: folder, env, encoding: 'utf8' });
  return stderr || readFileSync(join(target, 'COMMIT'), 'utf8').trim();
}

test('a clone has its newest commit, marked while its sources differ', () => {
  const { folder, head } = clone();
  writeFileSync(join(folder, 'report.html'), '');
  expect(stampOf(folder)).toBe(head);
  writeFileSync(join(folder, 'src/new.ts'), '');
  expect(stampOf(folder)).toBe(`${head}-dirty`);
  const next = commit(folder);
  expect(stampOf(folder)).toBe(next);
  writeFileSync(join(folder, 'report.html'), 'changed');
  expect(stampOf(folder)).toBe(`${next}-dirty`);
});

test('a source archive has its commit, also inside another repository', () => {
  const [{ folder, head }, outer] = [clone(), clone().folder];
  git(folder, 'archive', '--prefix=vendor/', `--output=${join(outer, 'source.tar')}`, 'HEAD');
  execFileSync('tar', ['-xf', 'source.tar'], { cwd: outer });
  expect(stampOf(join(outer, 'vendor'))).toBe(head);
});

test('a copy never has the commit of the repository around it', () => {
  const outer = clone().folder;
  const copy = sourcesIn(outer);
  mkdirSync(join(copy, '.git'));
  expect(stampOf(copy, { GIT_DIR: join(outer, '.git') })).toBe('unknown');
});

test('a machine without git builds', () => expect(stampOf(clone().folder, { PATH: scratch })).toBe('unknown'));

test('HENGE_COMMIT gives the commit, as in the build of an image', () => {
  const copy = sourcesIn(scratch);
  expect(stampOf(copy, { HENGE_COMMIT: '0123456789abcdef'.repeat(2) })).toBe('01234567');
  expect(stampOf(copy, { HENGE_COMMIT: '' })).toBe('unknown');
  expect(stampOf(copy, { HENGE_COMMIT: 'main' })).toContain('HENGE_COMMIT is "main", which is not a commit');
  expect(readFileSync(join(ROOT, 'deploy/container/Dockerfile'), 'utf8')).toMatch(/^ARG HENGE_COMMIT$/m);
});
