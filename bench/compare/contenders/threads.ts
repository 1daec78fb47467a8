/** Reads from /proc how a server's threads really run. */
import { readdirSync, readFileSync } from 'node:fs';
import { cpuSecondsOf } from '../../../rig/process.js';
import { coresIn } from './conditions.js';

export interface Scheduling {
  /** The cores that any thread may use. */
  readonly cores: string;
  /** The highest priority of any thread. */
  readonly priority: string;
}

/** Positions in `stat` after the command's name (proc_pid_stat(5), fields 19 and 40). */
const STAT = { nice: 16, realTimePriority: 37 };

export function schedulingOf(pids: readonly number[]): Scheduling {
  const read = (file: string) => pids.flatMap((pid) => readThreads(pid, file));
  const cores = [...new Set(read('status').flatMap(coresIn))].sort((a, b) => a - b);
  const stats = read('stat').map((text) => text.replace(/^.*\) /s, '').split(' '));
  const isRealTime = stats.some((words) => Number(words[STAT.realTimePriority]) > 0);
  const nice = Math.min(...stats.map((words) => Number(words[STAT.nice])));
  return { cores: cores.join(', '), priority: isRealTime ? 'real-time' : `ordinary, nice ${nice}` };
}

/** CPU time of a process's living threads. `schedstat` counts nanoseconds, where `stat` has steps of 10 ms. */
export function cpuSecondsOfThreads(pid: number): number {
  const times = readThreads(pid, 'schedstat').map((text) => Number.parseInt(text, 10));
  return times.length === 0 ? cpuSecondsOf(pid) : times.reduce((sum, ns) => sum + ns, 0) / 1e9;
}

/** One file of /proc for each thread of a process. */
function readThreads(pid: number, file: string): string[] {
  return orNone(() => readdirSync(`/proc/${pid}/task`)).flatMap((task) =>
    orNone(() => [readFileSync(`/proc/${pid}/task/${task}/${file}`, 'utf8')]),
  );
}

function orNone(read: () => string[]): string[] {
  try {
    return read();
  } catch {
    return []; // the thread has just ended
  }
}
