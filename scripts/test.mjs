/**
 * Runs a tier of tests, after installing and building what a fresh clone lacks for it.
 *
 *   node scripts/test.mjs unit|main|slow [WORD...]   the words go to vitest, and then nothing else runs
 *
 * It prints failures in full, and a line for each part. HENGE_VERBOSE=1 also prints what passed, with times.
 *
 * The last line is `N skipped, N passed, N failed`, after the reasons to skip. The exit status is 0 only if some test
 * passed and none failed. With HENGE_RESULTS=FILE the totals are also written there as JSON (totals.mjs). Uses plain
 * Node, since it runs before any package is installed.
 */
import { spawn } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { setPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { installNpmPackages } from './dependencies.mjs';
import { describeTotals, sumOf } from './totals.mjs';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

const BUILD = [['scripts/build.mjs'], ['scripts/client.mjs']];
const NATIVE = ['scripts/native.mjs', 'test', '--sanitizer'];
/** The store and replication, which compile as one program. The daemons' tests cover the layers above them. */
const CORE_NATIVE = [
  ...['arena', 'assertions', 'handover', 'key_order', 'lease'],
  ...['replication', 'replication_repair', 'replication_roles', 'store', 'walk'],
];
/** The tiers divide the tests by this one expression, so each test is in exactly one of them. */
const SLOW = '(slow && !smoke)';
const IS_VERBOSE = Boolean(process.env.HENGE_VERBOSE);

/**
 * `setUp` has lists of scripts that run side by side: downloads wait while the compiler works. The client is built here
 * because several test files need it, and must not build it at the same time.
 *
 * `background` needs much processor time but has no deadlines, so it runs beside vitest at a low priority.
 */
const TIERS = {
  unit: { setUp: [[['scripts/build.mjs']]], vitest: ['--project=unit', `--tagsFilter=!${SLOW}`], background: {} },
  main: {
    setUp: [BUILD, [['scripts/programs.mjs', 'main']]],
    vitest: [`--tagsFilter=!${SLOW}`],
    background: {
      'native tests': [...NATIVE, 'none', ...CORE_NATIVE],
      // These seeds follow those of the slow tier.
      'simulated runs': ['scripts/simulate.mjs', '--start', '431', '--seeds', '10'],
      'simulated regions': ['scripts/simulate.mjs', '--regions', '--start', '69', '--seeds', '2'],
      'simulated restarts': ['scripts/simulate.mjs', '--restarts', '--seeds', '24'],
    },
  },
  slow: {
    setUp: [[...BUILD, ['scripts/releases.mjs']], [['scripts/programs.mjs', 'slow']]],
    vitest: [`--tagsFilter=${SLOW}`],
    background: {
      'AddressSanitizer and UBSan': [...NATIVE, 'address'],
      ThreadSanitizer: [...NATIVE, 'thread'],
      'simulated runs': ['scripts/simulate.mjs'],
      'more simulated runs': ['scripts/simulate.mjs', '--start', '401', '--seeds', '30'],
      'simulated regions': ['scripts/simulate.mjs', '--regions', '--seeds', '68'],
      // Every sequence of three nodes with every set of lost arenas, and some of four.
      'simulated restarts': ['scripts/simulate.mjs', '--restarts', '--start', '841', '--seeds', '200'],
    },
  },
};

/** A step that ends without having said how many failed counts as this. */
const FAILED_WHOLE = { passed: 0, failed: 1 };

/** Almost the lowest priority, which is 19: native tests give processes that they kill 5 less than themselves. */
const BACKGROUND_NICE = 14;

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
const [tierName, ...words] = process.argv.slice(2);
if (!Object.hasOwn(TIERS, tierName)) {
  console.error(`Usage: node scripts/test.mjs ${Object.keys(TIERS).join('|')} [WORD...]`);
  process.exit(2);
}
const reports = await mkdtemp(join(tmpdir(), 'henge-test-'));
process.once('exit', () => rmSync(reports, { recursive: true, force: true }));
const sum = await testTier(TIERS[tierName]);
if (process.env.HENGE_RESULTS) await writeFile(process.env.HENGE_RESULTS, JSON.stringify(sum));
console.log(`\n${describeTotals(sum)}`);
process.exitCode = sum.failed === 0 && sum.passed > 0 ? 0 : 1;

async function testTier({ setUp, vitest, background }) {
  if (!installNpmPackages('all') || (await Promise.all(setUp.map(runInTurn))).includes(false)) return FAILED_WHOLE;
  const setUpLine = `set-up: done after ${elapsed()}`;
  const parts = await Promise.all([testTypeScript(vitest), testInBackground(words.length > 0 ? {} : background)]);
  console.log(['', setUpLine, ...parts.flat().map(describe)].join('\n'));
  return sumOf(parts.flat());
}

/** Resolves to whether all scripts succeeded. */
async function runInTurn(scripts) {
  for (const script of scripts) if ((await run(script)).status !== 0) return false;
  return true;
}

/** Runs scripts whose last line says how many passed and failed. Those that skip tests leave the reasons in a file. */
async function testInBackground(scripts) {
  const parts = [];
  for (const [name, script] of Object.entries(scripts)) {
    const env = { HENGE_RESULTS: join(reports, name) };
    const { status, output, transcript } = await run(script, { isInBackground: true, env });
    const { skipped } = await readReport(name, {});
    const counts = countsIn(output, status);
    if (counts.failed > 0 && !IS_VERBOSE) console.log(`\n${name} failed: node ${script.join(' ')}\n${transcript}`);
    parts.push({ ...counts, skipped, name, endedAfter: elapsed() });
  }
  return parts;
}

function countsIn(output, status) {
  const counts = /(\d+) passed, (\d+) failed\s*$/.exec(output);
  if (counts === null) return FAILED_WHOLE;
  return withStatus({ passed: Number(counts[1]), failed: Number(counts[2]) }, status);
}

async function testTypeScript(selection) {
  const shown = IS_VERBOSE ? 'default' : './scripts/short-reporter.mjs';
  const reporters = [shown, 'json', './scripts/skip-reporter.mjs'].map((name) => `--reporter=${name}`);
  const options = [...selection, ...reporters, `--outputFile.json=${join(reports, 'vitest.json')}`];
  const env = { HENGE_TIER: tierName, HENGE_SKIPPED: join(reports, 'skipped.json') };
  const { status } = await run(['node_modules/vitest/vitest.mjs', 'run', ...words, ...options], { env });
  const counts = withStatus(countsOf(await readReport('vitest.json', {})), status);
  return { ...counts, skipped: await readReport('skipped.json', []), name: 'TypeScript tests', endedAfter: elapsed() };
}

/** A step that crashed has left no report. */
function readReport(name, otherwise) {
  return readFile(join(reports, name), 'utf8').then(JSON.parse, () => otherwise);
}

/** A file that could not be loaded has no tests that could fail, so it counts as one itself. */
function countsOf({ numPassedTests: passed = 0, numFailedTests: failed = 0, testResults = [] }) {
  const broken = testResults.filter(
    ({ status, assertionResults }) => status === 'failed' && !assertionResults.some((test) => test.status === 'failed'),
  );
  return { passed, failed: failed + broken.length };
}

/** A run that failed without a failed test (an unhandled rejection, a crash) counts as one failure. */
function withStatus({ passed, failed }, status) {
  return { passed, failed: status !== 0 && failed === 0 ? 1 : failed };
}

function describe({ name, passed, failed, endedAfter }) {
  return `${name}: ${passed} passed and ${failed} failed after ${endedAfter}`;
}

function elapsed() {
  const seconds = Math.round(process.uptime());
  return `${Math.floor(seconds / 60)} min ${String(seconds % 60).padStart(2, '0')} s`;
}

/**
 * Runs a script with this Node. Resolves to its status, its standard `output`, and a `transcript` for failures. A
 * script in the foreground is shown as it runs.
 */
function run(script, { isInBackground = false, env = {} } = {}) {
  return new Promise((resolve, reject) => {
    const stdio = ['ignore', 'pipe', isInBackground ? 'pipe' : 'inherit'];
    const options = { cwd: ROOT, stdio, detached: isInBackground };
    const child = spawn(process.execPath, script, { ...options, env: { ...process.env, ...env } });
    if (isInBackground) leaveProcessorToOthers(child);
    let [output, transcript] = ['', ''];
    for (const stream of ['stdout', 'stderr']) {
      child[stream]?.setEncoding('utf8').on('data', (text) => {
        if (IS_VERBOSE || !isInBackground) process[stream].write(text);
        if (stream === 'stdout') output += text;
        transcript += text;
      });
    }
    child.on('error', reject);
    child.on('close', (status) => resolve({ status, output, transcript }));
  });
}

/**
 * Linux first divides the processor among sessions, and only then by priority. The daemons under test have sessions of
 * their own, so this process needs one too, and a low priority for all of it.
 */
function leaveProcessorToOthers(child) {
  setPriority(child.pid, BACKGROUND_NICE);
  try {
    writeFileSync(`/proc/${child.pid}/autogroup`, String(BACKGROUND_NICE));
  } catch {
    // This kernel does not group by session: the priority of the process is enough.
  }
  // A terminal interrupts only its own session.
  const end = () => process.kill(-child.pid);
  process.once('exit', end);
  child.once('exit', () => process.off('exit', end));
}
