/**
 * Today's build and the released ones (test/releases.json), each with its command and its client. `npm test` builds the
 * releases beforehand. A test file that runs alone builds them here, while it is loaded and no timeout runs.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { MAIN, ROOT } from '../../../bench/paths.js';
import { Henge } from '../../../src/client/index.js';

export interface Build {
  readonly name: string;
  /** Path of the `henge` command. */
  readonly main: string;
  /** The client. A release lacks the methods that were added after it. */
  readonly Henge: typeof Henge;
}

export const TODAY: Build = { name: 'today', main: MAIN, Henge };

execFileSync(process.execPath, [join(ROOT, 'scripts/releases.mjs')], { stdio: 'inherit' });

const listed = JSON.parse(readFileSync(join(ROOT, 'test/releases.json'), 'utf8')) as { readonly commit: string }[];

/** The releases that this clone's history has. */
export const RELEASES = listed.flatMap(({ commit }): Build[] => {
  const folder = join(ROOT, 'dist-releases', commit);
  if (existsSync(folder)) {
    const client = createRequire(import.meta.url)(join(folder, 'dist-client/index.cjs')) as Pick<Build, 'Henge'>;
    return [{ name: commit, main: join(folder, 'dist/cli/main.js'), Henge: client.Henge }];
  }
  if (process.env.CI === 'true') throw new Error(`CI needs commit ${commit} in the git history: git fetch --unshallow`);
  console.warn(`skipped: tests against release ${commit}, which is not in the git history (git fetch --unshallow)`);
  return [];
});
