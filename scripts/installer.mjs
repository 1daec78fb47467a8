/** Runs a package manager with a time limit, since a download or a lock may keep it waiting for ever. */
import { spawnSync } from 'node:child_process';

/** The largest installation takes a few minutes on a slow line. */
const LIMIT_MINUTES = 30;

/**
 * Like `spawnSync`.
 * @param {string} command
 * @param {string[]} words
 * @param {import('node:child_process').SpawnSyncOptions} options
 */
export function runInstaller(command, words, options) {
  const result = spawnSync(command, words, { ...options, timeout: LIMIT_MINUTES * 60_000, killSignal: 'SIGKILL' });
  if (result.error?.code === 'ETIMEDOUT') {
    console.error(`${[command, ...words].join(' ')} did not end within ${LIMIT_MINUTES} min`);
  }
  return result;
}
