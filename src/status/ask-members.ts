/** Asks the members of a cluster that may change meanwhile. */
import { setTimeout as sleep } from 'node:timers/promises';

/** A first response takes five round trips with TLS and a sign-in. This allows for 400 ms each, and a lost packet. */
export const RESPONSE_MS_MAX = 3_000;
/** A member that is away seldom responds, and would slow down every view for as long as it is away. */
const AWAY_RESPONSE_MS_MAX = 1_000;

/** Waits for a member's response, but not for long if the member is away. */
export function responseOf<Result>({ state }: { readonly state: string }, response: Promise<Result>): Promise<Result> {
  if (state !== 'away') return response;
  const overdue = sleep(AWAY_RESPONSE_MS_MAX, undefined, { ref: false }).then(() => {
    throw new Error(`no answer within ${AWAY_RESPONSE_MS_MAX} ms`);
  });
  return Promise.race([response, overdue]);
}

interface Listed {
  readonly members: readonly { readonly name: string; readonly state?: string }[];
}

/**
 * Resolves to a topology and to what `ask` found for it. Asks again if a member has left in between: the client has
 * closed its link to that member, which would seem silent. Also after a failover, which the responses may already show.
 * @param latest gives the topology that the asking client knows now
 */
export async function askMembers<Topology extends Listed, StatsResponses>(
  latest: () => Topology,
  ask: (topology: Topology) => Promise<StatsResponses>,
): Promise<readonly [Topology, StatsResponses]> {
  for (;;) {
    const topology = latest();
    const responses = await ask(topology);
    const now = new Map(latest().members.map(({ name, state }) => [name, state]));
    const stays = ({ name, state }: Listed['members'][number]): boolean =>
      now.has(name) && (state === 'away' || now.get(name) !== 'away');
    if (topology.members.every(stays)) return [topology, responses];
  }
}

/** By name: the statistics of the members that respond. Those that are away are not asked, since that takes long. */
export async function presentStats(
  client: { stats(name: string): Promise<Readonly<Record<string, unknown>>> },
  members: readonly { readonly name: string; readonly state: string }[],
): Promise<ReadonlyMap<string, Readonly<Record<string, unknown>>>> {
  const present = members.filter(({ state }) => state !== 'away');
  const responses = await Promise.allSettled(
    present.map(async ({ name }) => [name, await client.stats(name)] as const),
  );
  return new Map(responses.flatMap((response) => (response.status === 'fulfilled' ? [response.value] : [])));
}
