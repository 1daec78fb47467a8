/** Node's exit waits for its thread pool, so a DNS server or a disk that does not respond would hold it up. */
import { loadAddon } from '../../store/index.js';

/** Time for the last line of the log to reach its file. An exit usually takes milliseconds. */
const EXIT_MS_MAX = 2_000;

/** From now on this process ends soon after `process.exit`, with the status that was given. */
export function limitExit(): void {
  const addon = loadAddon();
  process.once('exit', (status) => addon.exitWithin(EXIT_MS_MAX, status & 0xff));
}
