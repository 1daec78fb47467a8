/** Runs the scripts of a test run: in the foreground, or silently and at a low priority. */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
export const IS_VERBOSE = Boolean(process.env.HENGE_VERBOSE);
/** Almost the lowest priority, which is 19: native tests give processes that they kill 5 less than themselves. */
const BACKGROUND_NICE = 14;

/**
 * Runs a script with this Node. Resolves to its status, its standard `output`, and a `transcript` for failures. A
 * script in the foreground is shown as it runs.
 * @param {string[]} script
 */
export function run(script, { isInBackground = false, env = {}, cwd = ROOT } = {}) {
  return new Promise((resolve, reject) => {
    const stdio = ['ignore', 'pipe', isInBackground ? 'pipe' : 'inherit'];
    const options = { cwd, stdio, detached: isInBackground };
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
