/**
 * Finds the commit that a source tree was made from, and stamps it into a build. The stamp is a file beside the
 * bundles (src/system/version.ts reads it), so a new commit compiles and bundles nothing.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** `git archive` replaces this by the commit (.gitattributes). */
const ARCHIVED = '$Format:%H$';
const DIGITS = 8;
/** A file that git does not track changes the build only in these folders. */
const BUILT_FOLDERS = ['src', 'native'];

/** Writes `target`/COMMIT. False, after a message, if HENGE_COMMIT is not a commit. */
export function stampCommit(root, target) {
  const given = process.env.HENGE_COMMIT?.trim() ?? '';
  const commit = given === '' ? (commitOfClone(root) ?? shortened(ARCHIVED) ?? 'unknown') : shortened(given);
  if (commit === undefined) {
    console.error(`HENGE_COMMIT is ${JSON.stringify(given)}, which is not a commit; use: git rev-parse HEAD`);
    return false;
  }
  const file = join(target, 'COMMIT');
  // A node may be starting from this build.
  if (!existsSync(file) || readFileSync(file, 'utf8') !== `${commit}\n`) writeFileSync(file, `${commit}\n`);
  return true;
}

function shortened(commit) {
  const [, hash, mark = ''] = /^([\da-f]{7,64})(-dirty)?$/.exec(commit.toLowerCase()) ?? [];
  return hash && hash.slice(0, DIGITS) + mark;
}

/** Names the repository to git, which would else search the parent folders, or follow the variables of a hook. */
function commitOfClone(root) {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('GIT_')));
  const git = (...words) => {
    const options = ['--no-optional-locks', '--git-dir=.git', '--work-tree=.'];
    const { status, stdout } = spawnSync('git', [...options, ...words], { cwd: root, env, encoding: 'utf8' });
    return status === 0 ? stdout.trim() : undefined;
  };
  const head = git('rev-parse', '--verify', 'HEAD');
  if (head === undefined) return undefined;
  const isClean =
    git('status', '--porcelain', '--untracked-files=no') === '' &&
    git('ls-files', '--others', '--exclude-standard', '--', ...BUILT_FOLDERS) === '';
  return shortened(isClean ? head : `${head}-dirty`);
}
