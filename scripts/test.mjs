/**
 * `npm test`: installs packages in a fresh clone, builds, and runs every test. The tests of vitest often wait for
 * processes and leave the processor idle, so the native tests and then the simulator run beside them. The last line is
 * `N skipped, N passed, N failed`, after the reasons to skip. The exit status is 0 only if some test passed and none
 * failed.
 *
 * With HENGE_RESULTS=FILE the totals are also written there as JSON (totals.mjs). Uses plain Node, since it runs
 * before any package is installed.
 */
import { spawn } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { setPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { installFrameworks } from './frameworks.mjs';
import {
  installDebianPackages,
  installDjango,
  installKernelHeaders,
  installKubernetes,
  installNodes,
  installNpmPackages,
  installRedis,
  installRuntimes,
  TEST_PACKAGES,
} from './setup.mjs';
import { describeTotals, sumOf } from './totals.mjs';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

/** A step that ends without having said how many failed counts as this. */
const FAILED_WHOLE = { passed: 0, failed: 1 };

/** Almost the lowest priority, which is 19: native tests give processes that they kill 5 less than themselves. */
const BACKGROUND_NICE = 14;

/** Enough for the line that sums a run up, however long the run. */
const OUTPUT_KEPT_CHARACTERS = 4_096;

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
const reports = await mkdtemp(join(tmpdir(), 'henge-test-'));
process.once('exit', () => rmSync(reports, { recursive: true, force: true }));
const sum = await testAll();
if (process.env.HENGE_RESULTS) await writeFile(process.env.HENGE_RESULTS, JSON.stringify(sum));
console.log(`\n${describeTotals(sum)}`);
process.exitCode = sum.failed === 0 && sum.passed > 0 ? 0 : 1;

async function testAll() {
  if (!installNpmPackages()) return FAILED_WHOLE;
  installDebianPackages(TEST_PACKAGES);
  installNodes();
  installRedis();
  installRuntimes();
  installKubernetes();
  installDjango();
  installKernelHeaders();
  if (!(await installFrameworks())) return FAILED_WHOLE;
  if ((await run(['scripts/build.mjs'])).status !== 0) return FAILED_WHOLE;
  // Several test files need the packaged client, and must not build it at the same time.
  if ((await run(['scripts/client.mjs'])).status !== 0) return FAILED_WHOLE;
  if ((await run(['scripts/releases.mjs'])).status !== 0) return FAILED_WHOLE;

  const [[native, seeds], typescript] = await Promise.all([testInBackground(), testTypeScript()]);
  const [nativeText, seedsText, typescriptText] = [native, seeds, typescript].map(describe);
  console.log(`\nnative tests: ${nativeText}; simulated runs: ${seedsText}; TypeScript tests: ${typescriptText}`);
  return sumOf([native, seeds, typescript]);
}

/** The native tests and the simulator. They need much processor time, but have no deadlines, unlike tests of vitest. */
async function testInBackground() {
  const native = await countsOfScript(['scripts/native.mjs', 'test'], { HENGE_RESULTS: join(reports, 'native.json') });
  const { skipped } = await readReport('native.json', {});
  return [{ ...native, skipped }, await countsOfScript(['scripts/simulate.mjs'])];
}

/** Runs a script whose last line says how many passed and failed. */
async function countsOfScript(script, env) {
  const { status, output } = await run(script, { isInBackground: true, env });
  return countsIn(output, status);
}

function countsIn(output, status) {
  const counts = /(\d+) passed, (\d+) failed\s*$/.exec(output);
  if (counts === null) return FAILED_WHOLE;
  return withStatus({ passed: Number(counts[1]), failed: Number(counts[2]) }, status);
}

async function testTypeScript() {
  const reporters = ['default', 'json', './scripts/skip-reporter.mjs'].map((name) => `--reporter=${name}`);
  const { status } = await run(
    ['node_modules/vitest/vitest.mjs', 'run', ...reporters, `--outputFile.json=${join(reports, 'vitest.json')}`],
    { env: { HENGE_SKIPPED: join(reports, 'skipped.json') } },
  );
  const counts = withStatus(countsOf(await readReport('vitest.json', {})), status);
  return { ...counts, skipped: await readReport('skipped.json', []) };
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

function describe({ passed, failed }) {
  return `${passed} passed, ${failed} failed`;
}

/** Runs a script with this Node; its output is shown as it comes, and its end kept. */
function run(script, { isInBackground = false, env = {} } = {}) {
  return new Promise((resolve, reject) => {
    const options = { cwd: ROOT, stdio: ['ignore', 'pipe', 'inherit'], detached: isInBackground };
    const child = spawn(process.execPath, script, { ...options, env: { ...process.env, ...env } });
    if (isInBackground) leaveProcessorToOthers(child);
    let output = '';
    child.stdout.on('data', (bytes) => {
      process.stdout.write(bytes);
      output = (output + bytes).slice(-OUTPUT_KEPT_CHARACTERS);
    });
    child.on('error', reject);
    child.on('close', (status) => resolve({ status, output }));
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
