/** Ends the wait for a member once the cluster has marked it away. A frozen node would hold a call to its deadline. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Henge } from '../client/index.js';

/** Most reports are done sooner, and never ask. A failover takes several seconds. */
const LOOK_MS = 1_000;

/** Resolves to the members that went away before their call ended. The calls have deadlines, and must not reject. */
export async function awaitPresent(
  cluster: Pick<Henge, 'topology'>,
  calls: ReadonlyMap<string, Promise<unknown>>,
): Promise<ReadonlySet<string>> {
  const [open, away] = [new Map(calls), new Set<string>()];
  for (const [name, call] of calls) void call.then(() => open.delete(name));
  while (open.size > 0) {
    // After a failed look, the next one or the calls' deadline ends the wait.
    const look = sleep(LOOK_MS, undefined, { ref: false })
      .then(() => (open.size > 0 ? cluster.topology() : undefined))
      .catch(() => undefined);
    const topology = await Promise.race([look, Promise.all(open.values()).then(() => undefined)]);
    for (const { name, state } of topology?.members ?? []) if (state === 'away' && open.delete(name)) away.add(name);
  }
  return away;
}
