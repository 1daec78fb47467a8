/** Identifies processes by their pid and the moment they began, because the kernel reuses pids. */
import { readFileSync } from 'node:fs';
import { z } from 'zod';

export const ProcessMark = z.object({ pid: z.int().min(1), startedAt: z.string() });
export type ProcessMark = Readonly<z.infer<typeof ProcessMark>>;

/** Fields of /proc/PID/stat behind the command, which may hold anything and ends with the last bracket: state, ... */
const STATE_FIELD = 0;
const START_FIELD = 19;

/** Undefined when the process has ended, also if it is still a zombie. */
export function processMark(pid: number): ProcessMark | undefined {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
  } catch {
    // The process has ended.
    return undefined;
  }
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state, startedAt] = [fields[STATE_FIELD], fields[START_FIELD]];
  return startedAt === undefined || state === 'Z' || state === 'X' ? undefined : { pid, startedAt };
}

export const isRunning = (mark: ProcessMark): boolean => processMark(mark.pid)?.startedAt === mark.startedAt;

export const bootId = (): string => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();

/** Sends a signal to a process, or with a negative number to a group. Ignores those that have ended meanwhile. */
export function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
