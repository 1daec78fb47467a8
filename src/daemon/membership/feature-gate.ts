/**
 * Features of the Redis port that every member must have, because any member may lead a key's slot.
 * Quotas are a feature too, but a member that lacks them is only named (quotas.ts).
 *
 * Only a live member that is known to lack a feature turns it off. A member without an alive record does not, or each
 * failover, join and registry outage would stop all rate limiters and locks. Large sorted sets are the exception: a
 * member that lacked them could not read them after its return, and small ones work meanwhile.
 */
import type { AliveRecord, TopologyMember } from '../../cluster/index.js';
import type { Config } from '../config/config.js';
import type { LackingMembers } from '../ipc/messages.js';

export const featuresOf = ({ scripts }: Pick<Config, 'scripts'>): readonly string[] => [
  'sorted-sets',
  'large-sorted-sets',
  'quotas',
  ...(scripts ? ['scripts'] : []),
];

type Members = readonly Pick<TopologyMember, 'name' | 'state'>[];
type Alive = ReadonlyMap<string, Pick<AliveRecord, 'features'>>;

const liveIn = (members: Members, alive: Alive): string[] =>
  members.filter(({ name, state }) => state !== 'away' && alive.has(name)).map(({ name }) => name);

export const membersWithout = (feature: string, members: Members, alive: Alive): string[] =>
  liveIn(members, alive).filter((name) => !alive.get(name)?.features?.includes(feature));

export function lackingMembers(members: Members, alive: Alive, before?: LackingMembers): LackingMembers {
  const live = liveIn(members, alive);
  const without = (feature: string) => membersWithout(feature, members, alive);
  const isAbsent = (name: string) => !live.includes(name) && members.some((member) => member.name === name);
  return {
    scripts: without('scripts'),
    sortedSets: without('sorted-sets'),
    largeSortedSets: [...without('large-sorted-sets'), ...(before?.largeSortedSets?.filter(isAbsent) ?? [])],
  };
}
