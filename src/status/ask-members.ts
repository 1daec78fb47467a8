/** Asks the members of a cluster that may change meanwhile. */
import { setTimeout as sleep } from 'node:timers/promises';

/** A first answer takes five round trips with TLS and a sign-in. This allows for 400 ms each, and a lost packet. */
export const ANSWER_MS_MAX = 3_000;
/** A member that is away seldom answers, and would slow down every view for as long as it is away. */
const AWAY_ANSWER_MS_MAX = 1_000;

/** Waits for a member's answer, but not for long if the member is away. */
export function answerOf<Answer>({ state }: { readonly state: string }, answer: Promise<Answer>): Promise<Answer> {
  if (state !== 'away') return answer;
  const overdue = sleep(AWAY_ANSWER_MS_MAX, undefined, { ref: false }).then(() => {
    throw new Error(`no answer within ${AWAY_ANSWER_MS_MAX} ms`);
  });
  return Promise.race([answer, overdue]);
}

interface Listed {
  readonly members: readonly { readonly name: string; readonly state?: string }[];
}

/**
 * Resolves to a topology and to what `ask` found for it. Asks again if a member has left in between: the client has
 * closed its link to that member, which would seem silent. Also after a failover, which the answers may already show.
 * @param latest gives the topology that the asking client knows now
 */
export async function askMembers<Topology extends Listed, Answers>(
  latest: () => Topology,
  ask: (topology: Topology) => Promise<Answers>,
): Promise<readonly [Topology, Answers]> {
  for (;;) {
    const topology = latest();
    const answers = await ask(topology);
    const now = new Map(latest().members.map(({ name, state }) => [name, state]));
    const stays = ({ name, state }: Listed['members'][number]): boolean =>
      now.has(name) && (state === 'away' || now.get(name) !== 'away');
    if (topology.members.every(stays)) return [topology, answers];
  }
}

/** By name: the statistics of the members that answer. Those that are away are not asked, since that takes long. */
export async function presentStats(
  client: { stats(name: string): Promise<Readonly<Record<string, unknown>>> },
  members: readonly { readonly name: string; readonly state: string }[],
): Promise<ReadonlyMap<string, Readonly<Record<string, unknown>>>> {
  const present = members.filter(({ state }) => state !== 'away');
  const answers = await Promise.allSettled(present.map(async ({ name }) => [name, await client.stats(name)] as const));
  return new Map(answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : [])));
}
