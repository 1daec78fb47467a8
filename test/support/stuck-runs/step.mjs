/** Runs a step that starts a process and then loops, and prints its result. The limit counts once that process runs. */
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from '../../../scripts/testing/processes.mjs';
import { leaveOrphan, loop } from './faults.mjs';

const { ORPHAN_FILE } = process.env;

async function orphanRuns() {
  while (!existsSync(ORPHAN_FILE) || readFileSync(ORPHAN_FILE, 'utf8') === '') await sleep(20);
}

if (process.argv[2] === 'stuck') {
  leaveOrphan();
  loop();
} else {
  const limit = { ms: 0, after: orphanRuns() };
  console.log(JSON.stringify(await run([process.argv[1], 'stuck'], { isShown: false, limit })));
}
