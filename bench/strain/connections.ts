/** The size of the load of very many connections, and what it needs of the machine. */

import { readFileSync } from 'node:fs';
import type { LoadResult } from '../load/native.js';

export const CONNECTIONS = 10_000;
export const KEYS = 100_000;
/** With room for a server's own connections and files. */
export const LIMIT = CONNECTIONS + 1_000;

/** Says why this process cannot have so many connections; undefined if it can. */
export function lackOfFiles(): string | undefined {
  const filesMax = Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1]);
  return filesMax < 2 * CONNECTIONS
    ? `a process may open ${filesMax} files; use ulimit -n ${2 * CONNECTIONS}`
    : undefined;
}

export const rateOf = ({ operations, seconds }: LoadResult): number => operations / seconds;
