/**
 * `npm run check`: everything that can be checked without running the code: types, style, layers, dead code, generated
 * files, the client's package, the compiler's warnings, and clang-tidy on the native part if it is installed. Changes
 * no source file. All checks run even if one fails, and the output of failed ones is shown. The exit status is 0 only
 * if all passed.
 *
 *   node scripts/check.mjs [NAME...]   all checks, or the named ones
 *
 * With HENGE_RESULTS=FILE the totals are also written there as JSON: { passed, failed, ms }.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { installNpmPackages } from './dependencies.mjs';
import { inTurn } from './native/jobs.mjs';
import { tidyNative } from './native-tidy.mjs';
import { CHECK_PACKAGES, installActionlint, installDebianPackages, isOnPath } from './setup.mjs';
import { run as runStep } from './testing/processes.mjs';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
/** For a command that hangs. The slowest takes a few minutes. */
const LIMIT = { ms: 30 * 60_000 };

/** Each returns { isPassed, output }, or { skipped: reason }. */
const CHECKS = {
  types: () => npx('tsc', '--noEmit', '-p', 'tsconfig.json'),
  'browser-types': () => npx('tsc', '--noEmit', '-p', 'src/charts/browser'),
  'dashboard-types': () => npx('tsc', '--noEmit', '-p', 'src/daemon/http/dashboard'),
  style: () => npx('biome', 'check', '--error-on-warnings', '--colors=off'),
  layers: checkLayers,
  'native-layers': () => run(process.execPath, 'scripts/native-layers.mjs'),
  dead: () => npx('knip', '--no-progress', '--no-config-hints', '--config', 'scripts/knip.mjs'),
  header: () => run(process.execPath, 'scripts/protocol-header.mjs', '--check'),
  references: () => run(process.execPath, 'scripts/references.mjs', '--check'),
  workflows: checkWorkflows,
  package: checkPackage,
  'native-warnings': () => run(process.execPath, 'scripts/native.mjs', 'build', '--strict'),
  native: checkNative,
};
/** These use every core themselves, and some write the build that others read. The rest run side by side. */
const ALONE = ['references', 'package', 'native-warnings', 'native'];

process.exitCode = (await main(process.argv.slice(2))) ? 0 : 1;

async function main(names) {
  const unknown = names.filter((name) => !(name in CHECKS));
  if (unknown.length > 0) {
    console.error(`No check is called ${unknown.join(' or ')}; there are ${Object.keys(CHECKS).join(', ')}`);
    return false;
  }
  const sum = { passed: 0, failed: 0 };
  if (installNpmPackages('all')) await runChecks(names.length > 0 ? names : Object.keys(CHECKS), sum);
  else sum.failed += 1;
  if (process.env.HENGE_RESULTS)
    await writeFile(process.env.HENGE_RESULTS, JSON.stringify({ ...sum, ms: performance.now() }));
  console.log(`checks: ${sum.passed} passed, ${sum.failed} failed`);
  return sum.failed === 0;
}

async function runChecks(names, sum) {
  await Promise.all(names.filter((name) => !ALONE.includes(name)).map((name) => inTurn(() => runCheck(name, sum))));
  for (const name of names.filter((one) => ALONE.includes(one))) await runCheck(name, sum);
}

async function runCheck(name, sum) {
  const startedMs = performance.now();
  const { isPassed, output, skipped } = await CHECKS[name]();
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  if (skipped !== undefined) {
    console.log(`skipped ${name}: ${skipped}`);
  } else if (isPassed) {
    sum.passed += 1;
    console.log(`ok      ${name} (${seconds} s)`);
  } else {
    sum.failed += 1;
    console.log(`FAILED  ${name} (${seconds} s)\n${output.trimEnd()}\n`);
  }
}

/** Some tests import the built client, which a fresh clone lacks. */
async function checkLayers() {
  const built = await run(process.execPath, 'scripts/client.mjs');
  if (!built.isPassed) return built;
  return npx('depcruise', '--config', '.dependency-cruiser.cjs', 'src', 'rig', 'bench', 'demo', 'test', 'scripts');
}

function checkWorkflows() {
  const folder = installActionlint();
  if (folder === undefined) return { skipped: 'actionlint is installed with micromamba only' };
  return run(join(folder, 'actionlint'), '-shellcheck', join(folder, 'shellcheck'));
}

/** How Node, bundlers and every module setting of TypeScript will find the client's code and types. */
async function checkPackage() {
  const folder = await mkdtemp(join(tmpdir(), 'henge-check-'));
  try {
    const packed = await run('npm', 'pack', '--silent', '--pack-destination', folder);
    if (!packed.isPassed) return packed;
    const file = join(folder, packed.output.trim().split('\n').at(-1));
    const results = await Promise.all([npx('publint', 'run', file, '--strict'), npx('attw', file, '--no-color')]);
    return {
      isPassed: results.every(({ isPassed }) => isPassed),
      output: results.map(({ output }) => output).join('\n'),
    };
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function checkNative() {
  installDebianPackages(CHECK_PACKAGES);
  if (!isOnPath('clang-tidy')) return { skipped: 'clang-tidy is not installed' };
  const failures = await tidyNative(LIMIT);
  return { isPassed: failures.length === 0, output: failures.join('\n') };
}

/** Runs a command that a package of ours installed. */
function npx(command, ...commandArguments) {
  return run(join(ROOT, 'node_modules/.bin', command), ...commandArguments);
}

async function run(program, ...words) {
  const { status, transcript } = await runStep(words, { program, isShown: false, limit: LIMIT });
  return { isPassed: status === 0, output: transcript };
}
