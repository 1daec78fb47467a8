/** Checks the version of Next. The edge runtime loads this file too, so it has no imports. */

/** Before 16.5 Next ignores stored lifetimes, and answers some misses with 404. @throws Error */
export function checkVersionOfNext(): void {
  const version = versionOfNext();
  const [major = 0, minor = 0] = version?.split('.').map(Number) ?? [];
  if (version === undefined || major > 16 || (major === 16 && minor >= 5)) return;
  throw new Error(`henge/next needs Next.js 16.5 or later, but this is ${version}. Run: npm install next@latest`);
}

/** The main script is Next's command, one of its workers, or the app's own server. */
function versionOfNext(): string | undefined {
  // Next's bundler warns of `process.argv` in code for the edge runtime, even if that never runs.
  const { argv, getBuiltinModule }: NodeJS.Process = Reflect.get(globalThis, 'process');
  const { createRequire } = getBuiltinModule('node:module');
  for (const path of [argv[1] ?? '', 'package.json']) {
    try {
      return createRequire(getBuiltinModule('node:fs').realpathSync(path))('next/package.json').version;
    } catch {
      // Next is not installed there.
    }
  }
  return undefined;
}
