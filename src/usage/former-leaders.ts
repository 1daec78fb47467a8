/**
 * Finds the causes of misses that a key's leader cannot explain. After a join or a failover it has not seen the key's
 * past, but the nodes that had the slot before have. So every node is asked about a sample of those keys.
 */
import type { Henge } from '../client/index.js';
import type { NodeUsage } from './report.js';

/** Gives a group with a twentieth of these misses its causes to within a few points. */
const SAMPLE_MAX = 14_000;
/** A command has at most 32 KiB. */
const MISSES_PER_QUESTION = 1_400;
const MISS_BYTES = 16;
const RESPONSE_MS_MAX = 2_000;

export interface ExplainedMiss {
  readonly shape: string;
  /** An index of MISS_CAUSES; 0 if no node knows. */
  readonly cause: number;
  /** The misses that it stands for. */
  readonly misses: number;
}

export async function explainMisses(
  cluster: Pick<Henge, 'operate'>,
  responses: ReadonlyMap<string, NodeUsage>,
): Promise<readonly ExplainedMiss[]> {
  if (responses.size < 2) return [];
  const sample = sampleOf(responses);
  const ask = async (name: string): Promise<void> => {
    const foreign = sample.filter(({ node }) => node !== name);
    for (let from = 0; from < foreign.length; from += MISSES_PER_QUESTION) {
      const part = foreign.slice(from, from + MISSES_PER_QUESTION);
      const causes = (await cluster.operate(
        name,
        { kind: 'causes', misses: packed(part) },
        RESPONSE_MS_MAX,
      )) as number[];
      for (const [at, miss] of part.entries()) miss.cause ||= causes[at] ?? 0;
    }
  };
  // The keys of a node that fails now stay absent: not known to have been stored.
  await Promise.allSettled([...responses.keys()].map(ask));
  return sample;
}

/** Takes only keys whose removal every node would remember. */
function sampleOf(responses: ReadonlyMap<string, NodeUsage>) {
  for (let least = Math.max(...[...responses.values()].map(({ reads }) => reads.removalsLevel)); ; least++) {
    const sample = [...responses].flatMap(([node, { reads }]) => {
      const stride = 2 ** Math.max(least, reads.level);
      return reads.unexplained
        .filter(({ id }) => Buffer.from(id, 'hex').readUInt32LE() % stride === 0)
        .map((miss) => ({ ...miss, node, cause: 0, misses: miss.count * stride }));
    });
    if (sample.length <= SAMPLE_MAX) return sample;
  }
}

function packed(misses: readonly { readonly id: string; readonly atMs: number }[]): string {
  const bytes = Buffer.alloc(misses.length * MISS_BYTES);
  for (const [at, { id, atMs }] of misses.entries()) {
    bytes.write(id, at * MISS_BYTES, 'hex');
    bytes.writeBigUInt64LE(BigInt(atMs), at * MISS_BYTES + MISS_BYTES / 2);
  }
  return bytes.toString('base64');
}
