/**
 * Builds the releases of test/releases.json from git history, for the tests of compatibility. Each is built once, by
 * its own scripts, in dist-releases/COMMIT. A release whose commit is not in this clone is left out with a message.
 *
 * A release uses this clone's packages while they have the versions of its lock file, and installs its own otherwise.
 * Its compiler gets our precompiled header and gives no warnings: a release's -Werror would fail with a newer one.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { CCACHE_ENV, releaseFor, standardHeaders } from './native.mjs';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const TARGET = join(ROOT, 'dist-releases');
const INSTALLED = 'node_modules/.package-lock.json';

for (const { commit, scripts } of readJson(ROOT, 'test/releases.json')) {
  if (existsSync(join(TARGET, commit))) continue;
  if (isInHistory(commit)) await build(commit, scripts);
  else console.warn(`release ${commit} cannot be built: it is not in the git history here (git fetch --unshallow)`);
}

function isInHistory(commit) {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0;
}

/** Builds under another name and renames, so an interrupted build is never taken for a whole one. */
async function build(commit, scripts) {
  console.log(`building release ${commit} ...`);
  mkdirSync(TARGET, { recursive: true });
  const folder = mkdtempSync(join(TARGET, 'unfinished-'));
  const env = { ...CCACHE_ENV, ...process.env, CXX: join(folder, 'compiler') };
  const run = (program, ...words) => execFileSync(program, words, { cwd: folder, env, stdio: 'inherit' });
  try {
    await writeCompiler(env.CXX);
    run('git', '-C', ROOT, 'archive', `--output=${join(folder, 'source.tar')}`, commit);
    run('tar', '-xf', 'source.tar');
    // The build links its command there.
    mkdirSync(join(folder, 'node_modules/.bin'), { recursive: true });
    // Without this list of what is installed, a release's build would install all packages once more.
    if (hasOurPackages(folder)) copyFileSync(join(ROOT, INSTALLED), join(folder, INSTALLED));
    else run('npm', 'ci', '--ignore-scripts', '--no-audit', '--no-fund');
    for (const script of scripts) run(process.execPath, script);
    // Only the built files are needed, and searches in the clone would find the sources twice.
    for (const name of ['compiler', 'source.tar', 'src', 'test', 'bench'])
      rmSync(join(folder, name), { recursive: true });
    // Another test run may have been faster.
    if (!existsSync(join(TARGET, commit))) renameSync(folder, join(TARGET, commit));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** GCC uses the precompiled header as long as a release has the flags of today's addon. */
async function writeCompiler(path) {
  const release = releaseFor(process.arch);
  const words = [release.compiler, '-w', ...(await standardHeaders(release, true))];
  const quoted = words.map((word) => `'${word.replaceAll("'", "'\\''")}'`);
  writeFileSync(path, `#!/bin/sh\nexec ${quoted.join(' ')} "$@"\n`, { mode: 0o755 });
}

function hasOurPackages(folder) {
  const [ours, theirs] = [ROOT, folder].map((root) => readJson(root, 'package-lock.json').packages);
  return Object.entries(theirs).every(([path, { version }]) => path === '' || ours[path]?.version === version);
}

function readJson(...path) {
  return JSON.parse(readFileSync(join(...path), 'utf8'));
}
