/**
 * Runs tasks in child processes, `jobs` at a time. If a process dies or does not answer in time, its task fails and a
 * new process takes its place.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Task, Verdict } from './tasks.js';

const SCRIPT = fileURLToPath(new URL('./process.js', import.meta.url));
/**
 * V8 flags that save a third of a seed's time. Every core has a process already, so V8's helper threads would only
 * compete with them. A larger young generation lets most garbage die before it is copied. Code is optimized later than
 * usual, because seeds differ and would soon invalidate the optimized code.
 */
const ENGINE_FLAGS = [
  '--single-threaded',
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  // Only V8 11, which Node 20 has, knows this flag.
  ...(process.versions.v8.startsWith('11.') ? ['--interrupt-budget=400000'] : []),
];
/** A seed takes less than a second, a planted bug that is caught late a minute or two. A longer task loops forever. */
const TASK_MS_MAX = 600_000;

export async function runAll(
  tasks: Iterable<Task>,
  jobs: number,
  done: (task: Task, verdict: Verdict) => void,
): Promise<void> {
  const remaining = tasks[Symbol.iterator]();
  const work = async (): Promise<void> => {
    let child: ChildProcess | undefined;
    for (let next = remaining.next(); next.done !== true; next = remaining.next()) {
      child ??= fork(SCRIPT, { execArgv: [...process.execArgv, ...ENGINE_FLAGS] });
      const verdict = await ask(child, next.value);
      if (verdict === undefined) {
        const lines = [
          `${JSON.stringify(next.value)}: the process ended by ${child.signalCode ?? `status ${child.exitCode}`}`,
        ];
        done(next.value, { isPassed: false, lines, reached: [] });
        child = undefined;
      } else done(next.value, verdict);
    }
    child?.disconnect();
  };
  await Promise.all(Array.from({ length: jobs }, work));
}

/** The child's answer; undefined if the child ended without one. */
function ask(child: ChildProcess, task: Task): Promise<Verdict | undefined> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => child.kill('SIGKILL'), TASK_MS_MAX);
    const end = (verdict: Verdict | undefined): void => {
      clearTimeout(timer);
      child.removeAllListeners();
      resolve(verdict);
    };
    child.once('message', (verdict: Verdict) => end(verdict));
    child.once('exit', () => end(undefined));
    child.send(task);
  });
}
