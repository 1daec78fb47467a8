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
  /** Its nodes work in one cluster with today's. Such a build also has users, TLS and the client's later methods. */
  readonly isRolling: boolean;
}

export const TODAY: Build = { name: 'today', main: MAIN, Henge, isRolling: true };

execFileSync(process.execPath, [join(ROOT, 'scripts/releases.mjs')], { stdio: 'inherit' });

interface Listed extends Pick<Build, 'isRolling'> {
  readonly commit: string;
  /** Path of the client's module in the built release. */
  readonly client: string;
}

function load({ commit, client, isRolling }: Listed): Build[] {
  const folder = join(ROOT, 'dist-releases', commit);
  if (existsSync(folder)) {
    const loaded = createRequire(import.meta.url)(join(folder, client)) as Pick<Build, 'Henge'>;
    return [{ name: commit, main: join(folder, 'dist/cli/main.js'), Henge: loaded.Henge, isRolling }];
  }
  if (process.env.CI === 'true') throw new Error(`CI needs commit ${commit} in the git history: git fetch --unshallow`);
  console.warn(`skipped: tests against release ${commit}, which is not in the git history (git fetch --unshallow)`);
  return [];
}

const listed = JSON.parse(readFileSync(join(ROOT, 'test/releases.json'), 'utf8')) as Listed[];

/** The releases that this clone's history has. */
const ALL_RELEASES = listed.flatMap(load);
/** The releases from which a rolling upgrade leads to today's build. */
export const RELEASES = ALL_RELEASES.filter(({ isRolling }) => isRolling);
/** The one of them without tags, classes, chunks, protection, adapters and the Redis port; or none. */
export const PLAIN_RELEASES = RELEASES.filter(({ name }) => name === '82fccb06');
/** Undefined if this clone's history lacks it. */
export const FIRST_RELEASE = ALL_RELEASES.find(({ name }) => name === 'ddd0d02');
