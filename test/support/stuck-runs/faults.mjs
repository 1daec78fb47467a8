/** Ways to hang, for the faulty test files and scripts of this folder. */
import { spawnSync } from 'node:child_process';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';

/** @returns {import('../../../scripts/testing/watchdog.mjs').Progress} this worker's last report */
export const progress = () => JSON.parse(readFileSync(process.env.TEST_PROGRESS_FILE, 'utf8'));

/** Spares the test the minutes of the real limit. A short limit from the start would end a worker that is only slow. */
export function useUpLimit() {
  const path = process.env.TEST_PROGRESS_FILE;
  writeFileSync(`${path}.new`, JSON.stringify({ ...progress(), limitMs: 0 }));
  renameSync(`${path}.new`, path);
}

export function loop() {
  for (;;);
}

/** Starts a process in a session of its own, whose parent ends at once, and writes its id to ORPHAN_FILE. */
export function leaveOrphan() {
  spawnSync('sh', ['-c', 'setsid sleep 600 & echo $! > "$ORPHAN_FILE"'], { stdio: 'ignore' });
}
