/**
 * Ends a command if this process dies before it, even by SIGKILL, which no handler sees.
 *
 * A small shell waits on a pipe from this process. The system closes that pipe when this process ends, however it ends.
 * The shell is in a session of its own, so signals to this process's group do not reach it. A SIGKILL between the
 * command's start and `guard` leaves the command running.
 */
import { spawn } from 'node:child_process';

/** Reads the target, and then waits for the end of the pipe. `$1` is the time between the signals, in seconds. */
const SCRIPT = 'read target || exit; read end; kill -s TERM -- "$target" && sleep "$1"; kill -s KILL -- "$target"';
/** The longer the shell waits, the likelier it is that the target's number belongs to another process by then. */
const GRACE_MS_MAX = 10_000;

export interface Watchdog extends Disposable {
  /** `target` is a process, or if negative a process group. It gets SIGTERM, and SIGKILL after the grace period. */
  guard(target: number): void;
}

/** Call this before the command is started, so that the command is not unguarded while the shell starts. */
export function startWatchdog(graceMs: number): Watchdog {
  const seconds = (Math.min(graceMs, GRACE_MS_MAX) / 1_000).toFixed(3);
  const shell = spawn('/bin/sh', ['-c', SCRIPT, 'watchdog', seconds], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  const warn = ({ code }: NodeJS.ErrnoException): void => {
    process.stderr.write(`warning: /bin/sh failed (${code}), so the command will run on if henge is killed.\n`);
  };
  shell.on('error', warn);
  shell.stdin?.on('error', warn);
  return {
    guard(target) {
      if (shell.pid !== undefined) shell.stdin.write(`${target}\n`);
    },
    [Symbol.dispose]: () => void shell.kill('SIGKILL'),
  };
}
