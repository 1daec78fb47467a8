/**
 * A global set-up of vitest that ends workers which make no progress, and fails the run with the name of their file.
 * Vitest's own timeouts are timers in the worker, so they cover neither a blocked event loop, nor imports, nor the
 * messages between the worker and vitest.
 *
 * Each worker keeps its last step in a file named after its process id (runner.mjs). This runs in vitest's main
 * process, and counts for how long each of these files has not changed.
 *
 * @typedef {object} Progress
 * @property {number} count makes each report differ from the one before
 * @property {string} file the test file
 * @property {string} step what the worker does with it
 * @property {number} limitMs the time until the next report
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describeTime } from '../totals.mjs';
import { endProcessTree, parentOf } from './process-tree.mjs';

/** Time is counted in ticks, so a machine that was suspended ends no worker. */
const TICK_MS = 500;
/** The last worker takes about this long to exit. */
const EXIT_POLL_MS = 20;

/** @returns {() => Promise<void>} the teardown, which waits until the last worker has gone */
export default function watchWorkers() {
  const folder = mkdtempSync(join(tmpdir(), 'henge-progress-'));
  process.env.TEST_PROGRESS_FOLDER = folder;
  /** @type {Map<number, { text: string, stillMs: number }>} */
  const seen = new Map();
  const workers = () =>
    readdirSync(folder)
      .map(Number)
      .filter((pid) => parentOf(pid) === process.pid);
  let hasEndedWorker = false;

  const timer = setInterval(() => {
    for (const pid of workers()) {
      const text = readFileSync(join(folder, String(pid)), 'utf8');
      const last = seen.get(pid);
      const stillMs = last?.text === text ? last.stillMs + TICK_MS : 0;
      seen.set(pid, { text, stillMs });
      /** @type {Progress} */
      const { limitMs } = JSON.parse(text);
      if (stillMs <= limitMs) continue;
      endWorker(folder, pid, `made no progress for ${describeTime(limitMs)}`);
      hasEndedWorker = true;
    }
  }, TICK_MS).unref();

  // Vitest exits after an interrupt or its teardownTimeout, whatever its workers do.
  process.once('exit', () => {
    for (const pid of workers()) endWorker(folder, pid, 'was still running');
    rmSync(folder, { recursive: true, force: true });
  });

  return async () => {
    while (workers().length > 0) await sleep(EXIT_POLL_MS);
    clearInterval(timer);
    // All is reported. Vitest would wait minutes for an ended worker to confirm its stop.
    if (hasEndedWorker) process.exit(1);
  };
}

/**
 * @param {string} folder
 * @param {number} pid
 * @param {string} reason
 */
function endWorker(folder, pid, reason) {
  const path = join(folder, String(pid));
  /** @type {Progress} */
  const { file, step } = JSON.parse(readFileSync(path, 'utf8'));
  console.error(`\nFAIL ${file} ${reason} ${step}, so its worker was ended`);
  process.exitCode = 1;
  endProcessTree(pid, `TEST_PROGRESS_FILE=${path}`);
  rmSync(path);
}
