/**
 * Ends a process with everything that it has started. Daemons have sessions of their own, so a signal to the process
 * group would miss them. A process whose parent has gone is found by a variable that it has inherited.
 */
import { readdirSync, readFileSync } from 'node:fs';

/** A process may start another between the search and its stop. Each round finds one more generation of those. */
const ROUNDS_MAX = 20;

/**
 * @param {number | undefined} pid undefined if the process itself has ended, so that its id may be another's
 * @param {string} mark `NAME=value`, which is in the environment of its descendants and of no other process
 * @returns {string[]} the command lines of the ended processes
 */
export function endProcessTree(pid, mark) {
  /** @type {Set<number>} */
  const stopped = new Set();
  const belongs = (other) =>
    other === pid || stopped.has(parentOf(other)) || fileOf(other, 'environ').split('\0').includes(mark);
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const found = allProcesses().filter((other) => !stopped.has(other) && belongs(other));
    if (found.length === 0) break;
    for (const other of found) {
      signal(other, 'SIGSTOP');
      stopped.add(other);
    }
  }
  const commands = [...stopped].map((other) => fileOf(other, 'cmdline').replaceAll('\0', ' ').trim());
  for (const other of stopped) signal(other, 'SIGKILL');
  return commands;
}

/**
 * @param {number} pid
 * @returns {number} NaN if the process has gone
 */
export function parentOf(pid) {
  return Number(/^PPid:\s*(\d+)/m.exec(fileOf(pid, 'status'))?.[1]);
}

/** @returns {number[]} */
function allProcesses() {
  return readdirSync('/proc').map(Number).filter(Number.isInteger);
}

/**
 * @param {number} pid
 * @param {string} name
 */
function fileOf(pid, name) {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return ''; // The process has gone, or is another user's.
  }
}

/**
 * @param {number} pid
 * @param {NodeJS.Signals} name
 */
function signal(pid, name) {
  try {
    process.kill(pid, name);
  } catch {
    // It has ended by itself, or runs as another user.
  }
}
