/** Hash tags that fill some nodes, as a part of the usage. More memory is the wrong cure for their misses. */
import type { Topology } from '../client/index.js';
import { largestTagText, skewFinding } from '../formats/tag-skew.js';
import { tagSkewsOf } from '../ring/index.js';
import { Tally } from './figures.js';
import type { NodeUsage, UsageNote } from './report.js';

export interface Skew {
  readonly finding: UsageNote;
  readonly curveNote: UsageNote;
  /** The filled nodes have most misses of evicted keys. */
  readonly isMainCause: boolean;
}

export function skewOf({ members, rf }: Topology, responses: ReadonlyMap<string, NodeUsage>): Skew | undefined {
  const holders = members.map((member) => {
    const response = responses.get(member.name);
    return { ...member, memory: response?.stats.memory, largeSlots: response?.largeSlots };
  });
  const found = skewFinding(tagSkewsOf(holders, rf));
  if (found === undefined) return undefined;
  const { code, nodes, text, remedy } = found;
  const filled = nodes.flatMap((name) => responses.get(name) ?? []);
  const tag = filled[0]?.largestTag;
  return {
    finding: { code, text: `${text}${tag === undefined ? '' : `: ${largestTagText(tag)}`}. ${remedy}` },
    curveNote: { code, text: 'the prediction assumes that hash tags still keep keys from spreading over the nodes' },
    isMainCause: 2 * evictedMissesOf(filled) >= evictedMissesOf([...responses.values()]),
  };
}

const evictedMissesOf = (nodes: readonly NodeUsage[]): number =>
  nodes.reduce((sum, { reads }) => sum.addReads(reads.all), new Tally()).figures(0).misses.evicted;
