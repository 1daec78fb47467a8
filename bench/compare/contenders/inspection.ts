/** Reads from /proc how a server's threads really run. */
import { readdirSync, readFileSync } from 'node:fs';
import { cpuSecondsOf } from '../../targets/process.js';

/** CPU time of a process's living threads. `schedstat` counts nanoseconds, where `stat` has steps of 10 ms. */
export function cpuSecondsOfThreads(pid: number): number {
  const times = readThreads(pid, 'schedstat').map((text) => Number.parseInt(text, 10));
  return times.length === 0 ? cpuSecondsOf(pid) : times.reduce((sum, ns) => sum + ns, 0) / 1e9;
}

/** One file of /proc for each thread of a process. */
export function readThreads(pid: number, file: string): string[] {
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
