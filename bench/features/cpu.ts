/** The CPU time that this process spends on a read. */
import { inLanes } from '../../src/bench/load/index.js';

/** In microseconds. `read` gets the number of the read. */
export async function cpuOfRead(
  read: (index: number) => Promise<unknown>,
  { reads, callers }: { readonly reads: number; readonly callers: number },
): Promise<number> {
  const before = process.cpuUsage();
  await inLanes(new Array(reads).keys(), callers, read);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / reads;
}
