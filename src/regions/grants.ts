/** The origin's side of a link: takes a follower's wish, and says under which term its changes are noted. */
import type { Henge } from '../client/index.js';
import { type FollowGrant, type FollowWish, followersOf, REGIONS_MAX, type RegionsRecord } from '../cluster/index.js';
import { noteProgress } from './retention.js';
import { freshId } from './surroundings.js';
import { Vault } from './vault.js';

/** The request cannot be done. The message is one sentence for an operator. */
export class RegionRefusal extends Error {}

export interface GrantParts {
  /** The record as this node knows it. */
  readonly known: RegionsRecord | undefined;
  /**
   * Changes the record in the registry, which is made if there is none, and gives it a higher counter. If `change`
   * returns undefined, it stays. Resolves to the record.
   */
  change(change: (found: RegionsRecord) => RegionsRecord | undefined): Promise<RegionsRecord>;
  /** Undefined if the workers of all present members use this version of the record, or a later one. */
  whyNotEverywhere(counter: number): Promise<string | undefined>;
  cache(): Promise<Henge>;
  readonly random: () => number;
}

/** @throws RegionRefusal; errors of the registry and the client */
export async function grant(parts: GrantParts, wish: FollowWish): Promise<FollowGrant> {
  const { known } = parts;
  const isKnown = known !== undefined && withWish(known, wish, parts.random) === undefined;
  const record =
    isKnown && !wish.isWaiting ? known : await parts.change((found) => withWish(found, wish, parts.random));
  const follower = record.followers.find(({ id }) => id === wish.id);
  if (follower === undefined || (follower.prefixes.length === 0 && wish.prefixes.length > 0)) {
    throw new RegionRefusal('this link was removed later than it was made');
  }
  if (wish.progress !== undefined) {
    // The log is then trimmed a second later.
    await noteProgress(new Vault(await parts.cache()), wish.id, wish.progress).catch(() => undefined);
  }
  const waitsFor = wish.isWaiting ? await parts.whyNotEverywhere(record.counter) : undefined;
  return { id: record.id, term: follower.term, waitsFor };
}

function withWish(record: RegionsRecord, wish: FollowWish, random: () => number): RegionsRecord | undefined {
  const { id, counter, prefixes } = wish;
  if (id === record.id) throw new RegionRefusal('that is this cluster itself');
  const before = record.followers.find((one) => one.id === id);
  if (before !== undefined && before.counter >= counter) return undefined;
  const others = followersOf(record).filter((one) => one !== before);
  if (others.length >= REGIONS_MAX && prefixes.length > 0) {
    throw new RegionRefusal(`it has ${REGIONS_MAX} followers already`);
  }
  const left = record.followers.filter((one) => one !== before && one.prefixes.length === 0).slice(-REGIONS_MAX);
  const term = before !== undefined && before.prefixes.length > 0 ? before.term : freshId(random);
  return { ...record, followers: [...left, ...others, { id, term, prefixes, counter }] };
}
