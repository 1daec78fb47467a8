/**
 * Turns a sorted set of the source into the item that Henge's Redis port would store for it. The members are ordered by
 * score and then by bytes:
 *
 *   f64 score | u32 length | member
 */
import type { Henge } from '../../client/index.js';
import { Encoding } from '../../protocol/index.js';
import type { Value } from './items.js';

export const MEMBERS_MAX = 8_192;
/** Release 0.3.0 cannot read more. */
const SMALL_MEMBERS_MAX = 1_024;
/** A member's score and length. */
export const MEMBER_BYTES = 12;

/** The size of the sets that every node can read. A node that does not respond may be an old one. */
export async function membersMaxIn(cluster: Henge): Promise<number> {
  const nodes = (await cluster.topology()).members.filter(({ state }) => state !== 'gone');
  const responses = await Promise.allSettled(nodes.map(({ name }) => cluster.stats(name)));
  const mayBeOld = responses.some((one) => one.status === 'rejected' || /^0\.[0-3]\./.test(String(one.value.version)));
  return mayBeOld ? SMALL_MEMBERS_MAX : MEMBERS_MAX;
}

/** `pairs`: members with their scores as Redis prints them, in any order. */
export function sortedSetOf(pairs: readonly (readonly [Buffer, Buffer])[]): Value {
  const members = pairs.map(([name, score]) => ({ name, score: Number(String(score).replace('inf', 'Infinity')) }));
  members.sort((a, b) => (a.score === b.score ? a.name.compare(b.name) : a.score - b.score));
  const bytes = Buffer.allocUnsafe(members.reduce((sum, { name }) => sum + MEMBER_BYTES + name.length, 0));
  let at = 0;
  for (const { name, score } of members) {
    at = bytes.writeUInt32LE(name.length, bytes.writeDoubleLE(score, at));
    at += name.copy(bytes, at);
  }
  return { kind: 'sortedSets', encoding: Encoding.SORTED_SET, bytes };
}
