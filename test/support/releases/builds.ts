/**
 * Today's build and the released ones (test/releases.json), each with its command and its client. Tests that use a
 * release are slow, and their tiers build the releases beforehand. A test file that runs alone builds them here,
 * while it is loaded and no timeout runs.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe } from 'vitest';
import { MAIN, ROOT } from '../../../rig/paths.js';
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

/** The releases that scripts/test.mjs has built: `all`, `last` or `none`. */
const BUILT = process.env.HENGE_RELEASES;

if (BUILT === undefined) execFileSync(process.execPath, [join(ROOT, 'scripts/releases.mjs')], { stdio: 'inherit' });

interface Listed extends Pick<Build, 'isRolling'> {
  readonly commit: string;
  /** Path of the client's module in the built release. */
  readonly client: string;
}

function load({ commit, client, isRolling }: Listed): Build[] {
  if (BUILT === 'none' || (BUILT === 'last' && commit !== last)) return [unbuilt(commit, isRolling)];
  const folder = join(ROOT, 'dist-releases', commit);
  if (existsSync(folder)) {
    const loaded = createRequire(import.meta.url)(join(folder, client)) as Pick<Build, 'Henge'>;
    return [{ name: commit, main: join(folder, 'dist/cli/main.js'), Henge: loaded.Henge, isRolling }];
  }
  if (process.env.CI === 'true') throw new Error(`CI needs commit ${commit} in the git history: git fetch --unshallow`);
  console.warn(`skipped: tests against release ${commit}, which is not in the git history (git fetch --unshallow)`);
  return [];
}

/** Fails a test that lacks its tag, which would otherwise run in no tier. */
function unbuilt(name: string, isRolling: boolean): Build {
  const refuse = (): never => {
    throw new Error(`a test that uses release ${name} needs the tag 'slow'`);
  };
  // Not enumerable, since vitest prints the cases of a test.
  return Object.defineProperties({ name, isRolling }, { main: { get: refuse }, Henge: { get: refuse } }) as Build;
}

const listed = JSON.parse(readFileSync(join(ROOT, 'test/releases.json'), 'utf8')) as Listed[];
const last = process.env.HENGE_BASELINE ?? listed.at(-1)?.commit;
if (!listed.some(({ commit }) => commit === last)) throw new Error(`HENGE_BASELINE: test/releases.json lacks ${last}`);

/** The releases that this clone's history has. */
const ALL_RELEASES = listed.flatMap(load);
/** The releases from which a rolling upgrade leads to today's build. */
export const RELEASES = ALL_RELEASES.filter(({ isRolling }) => isRolling);
/** The one of them without tags, classes, chunks, protection, adapters and the Redis port; or none. */
export const PLAIN_RELEASES = RELEASES.filter(({ name }) => name === '82fccb06');
/** Those of version 0.1.0. They lack locks, channels, regions, clear marks, swaps, `henge rf` and `henge import`. */
export const EARLY_RELEASES = RELEASES.filter(({ name }) => name === '82fccb06' || name === '3d0c1fd8');
/** Those from version 0.2.0 on, which have all of that. */
export const LATER_RELEASES = RELEASES.filter((release) => !EARLY_RELEASES.includes(release));
/** Those from version 0.3.0 on, which also have sorted sets, scripts, `henge usage` and `henge explain`. */
export const SCRIPTING_RELEASES = LATER_RELEASES.filter(({ name }) => name !== '1d6234fb');
/** Those from version 0.4.0 on, which also have quotas, the record of losses, demotion and large sorted sets. */
export const QUOTA_RELEASES = SCRIPTING_RELEASES.filter(({ name }) => name !== '8d4fefe9');
/** Those up to version 0.3.0, which lack all of that. */
export const PRE_QUOTA_RELEASES = RELEASES.filter((release) => !QUOTA_RELEASES.includes(release));
/** Those from version 0.5.0 on, which also have provisional versions, rotation of passwords and `hashTags: false`. */
export const PROVISIONAL_RELEASES = QUOTA_RELEASES.filter(({ name }) => name !== '07e65c78');
/** Those from version 0.6.0 on, which also slow writers down, load lists, and know the sizes of their values. */
export const THROTTLING_RELEASES = PROVISIONAL_RELEASES.filter(({ name }) => name !== 'd5038ba3');
/** 0.6.0 fails calls that 0.5.0 serves, so it cannot be the only measure. */
const compared = process.env.HENGE_BASELINE !== undefined || BUILT === 'last' ? [last] : ['d5038ba3', last];
/** The commits that loads are compared with, each with its build unless this clone's history lacks it. */
export const BASELINES = compared.map((commit) => [commit, ALL_RELEASES.find(({ name }) => name === commit)] as const);
/** Undefined if this clone's history lacks it. */
export const FIRST_RELEASE = ALL_RELEASES.find(({ name }) => name === 'ddd0d02');

/** A suite for each build, whose name ends the title. Those of releases are in the slow tier. */
export function describeBuilds(builds: readonly Build[], title: string, body: (build: Build) => void): void {
  for (const build of builds) {
    describe(`${title} ${build.name}`, build === TODAY ? {} : { tags: ['slow'] }, () => body(build));
  }
}
