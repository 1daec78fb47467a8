/**
 * Builds the releases of test/releases.json from git history, for the tests of compatibility. Each is built once, by
 * its own scripts, in dist-releases/COMMIT. A release whose commit is not in this clone is left out with a message.
 *
 * A release uses this clone's packages while they have the versions of its lock file, and installs its own otherwise.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const TARGET = join(ROOT, 'dist-releases');

for (const { commit, scripts } of readJson(ROOT, 'test/releases.json')) {
  if (existsSync(join(TARGET, commit))) continue;
  if (isInHistory(commit)) build(commit, scripts);
  else console.warn(`release ${commit} cannot be built: it is not in the git history here (git fetch --unshallow)`);
}

function isInHistory(commit) {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0;
}

/** Builds under another name and renames, so an interrupted build is never taken for a whole one. */
function build(commit, scripts) {
  console.log(`building release ${commit} ...`);
  mkdirSync(TARGET, { recursive: true });
  const folder = mkdtempSync(join(TARGET, 'unfinished-'));
  const run = (program, ...words) => execFileSync(program, words, { cwd: folder, stdio: 'inherit' });
  try {
    run('git', '-C', ROOT, 'archive', `--output=${join(folder, 'source.tar')}`, commit);
    run('tar', '-xf', 'source.tar');
    if (!hasOurPackages(folder)) run('npm', 'ci', '--ignore-scripts', '--no-audit', '--no-fund');
    // The build links its command there.
    mkdirSync(join(folder, 'node_modules/.bin'), { recursive: true });
    for (const script of scripts) run(process.execPath, script);
    // Only the built files are needed, and searches in the clone would find the sources twice.
    for (const name of ['source.tar', 'src', 'test', 'bench']) rmSync(join(folder, name), { recursive: true });
    // Another test run may have been faster.
    if (!existsSync(join(TARGET, commit))) renameSync(folder, join(TARGET, commit));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function hasOurPackages(folder) {
  const [ours, theirs] = [ROOT, folder].map((root) => readJson(root, 'package-lock.json').packages);
  return Object.entries(theirs).every(([path, { version }]) => path === '' || ours[path]?.version === version);
}

function readJson(...path) {
  return JSON.parse(readFileSync(join(...path), 'utf8'));
}
