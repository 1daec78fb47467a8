/** Checks the version of Next. The edge runtime loads this file too, so it imports none of Node's modules. */
import { attempt } from '../base/failures.js';
import { isBefore, type Supported } from '../base/versions.js';
import type { Warnings } from '../base/warnings.js';

export const NEXT: Supported = { name: 'next', from: '16.4.0', below: '16.6.0' };

/** Before 16.4 Next ignores stored lifetimes, and responds to some misses with 404. @throws Error */
export function refuseOldNext(): void {
  const version = versionOfNext();
  if (version === undefined || !isBefore(version, NEXT.from)) return;
  throw new Error(`henge/next needs Next.js 16.4 or later, but this is ${version}. Run: npm install next@latest`);
}

export function warnOfNewNext(warnings: Warnings): void {
  const version = versionOfNext();
  if (version === undefined || isBefore(version, NEXT.below)) return;
  const advice = `use a version from ${NEXT.from} and below ${NEXT.below}`;
  warnings.once('HENGE_UNSUPPORTED_VERSION', `Next.js ${version} is not supported and may not work; ${advice}`);
}

/** The main script is Next's command, one of its workers, or the app's own server. */
function versionOfNext(): string | undefined {
  // Next's bundler warns of `process.argv` in code for the edge runtime, even if that never runs.
  const { argv, getBuiltinModule }: NodeJS.Process = Reflect.get(globalThis, 'process');
  const { createRequire } = getBuiltinModule('node:module');
  for (const path of [argv[1] ?? '', 'package.json']) {
    const manifest = attempt(() => createRequire(getBuiltinModule('node:fs').realpathSync(path))('next/package.json'));
    if (manifest !== undefined) return manifest.version;
  }
  return undefined;
}
