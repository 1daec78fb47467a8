/** Runs the steps of the tests and checks, each with a time limit: in the foreground, or silently. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { fileURLToPath } from 'node:url';
import { describeTime } from '../totals.mjs';
import { endProcessTree } from './process-tree.mjs';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
export const IS_VERBOSE = Boolean(process.env.HENGE_VERBOSE);
/** Almost the lowest priority, which is 19: native tests give processes that they kill 5 less than themselves. */
const BACKGROUND_NICE = 14;

/**
 * @typedef {object} Limit
 * @property {number} ms the time after which the step is ended, with all that it has started
 * @property {Promise<unknown>} [after] the time counts only once this has settled
 *
 * @typedef {object} Options
 * @property {Limit} limit
 * @property {string} [program] this Node by default
 * @property {boolean} [isInBackground] at a low priority
 * @property {boolean} [isShown] its output is printed as it comes; by default in the foreground
 * @property {Record<string, string>} [env]
 * @property {string} [cwd]
 */

/**
 * Resolves to the step's status, its standard `output`, and a `transcript` for failures. A step that was ended has the
 * status null.
 * @param {string[]} words
 * @param {Options} options
 * @returns {Promise<{ status: number | null, output: string, transcript: string }>}
 */
export function run(words, options) {
  const { limit, program = process.execPath, isInBackground = false, env = {}, cwd = ROOT } = options;
  const { isShown = IS_VERBOSE || !isInBackground } = options;
  return new Promise((resolve, reject) => {
    const stdio = ['ignore', 'pipe', isShown && !isInBackground ? 'inherit' : 'pipe'];
    const id = randomUUID();
    const environment = { ...process.env, ...env, TEST_STEP: id };
    const child = spawn(program, words, { cwd, stdio, detached: isInBackground, env: environment });
    if (isInBackground) leaveProcessorToOthers(child);
    let [output, transcript] = ['', ''];
    const note = (stream, text) => {
      if (isShown) process[stream].write(text);
      if (stream === 'stdout') output += text;
      transcript += text;
    };
    for (const stream of ['stdout', 'stderr'])
      child[stream]?.setEncoding('utf8').on('data', (text) => note(stream, text));

    const cancel = onceOver(limit, () => {
      const hasExited = child.exitCode !== null || child.signalCode !== null;
      const ended = endProcessTree(hasExited ? undefined : child.pid, `TEST_STEP=${id}`);
      const headline = `FAIL ${words.join(' ')} did not end within ${describeTime(limit.ms)}. These were ended:`;
      note('stderr', `\n${[headline, ...ended].join('\n  ')}\n`);
      // A process that has escaped may hold the pipes open.
      for (const stream of child.stdio) stream?.destroy();
      resolve({ status: null, output, transcript });
    });
    child.on('error', reject);
    child.on('close', (status) => {
      cancel();
      resolve({ status, output, transcript });
    });
  });
}

/**
 * @param {Limit} limit
 * @param {() => void} end
 * @returns {() => void} cancels it
 */
function onceOver({ ms, after }, end) {
  const timer = Promise.allSettled([after]).then(() => setTimeout(end, ms).unref());
  return () => void timer.then(clearTimeout);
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
