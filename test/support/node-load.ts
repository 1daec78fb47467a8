/** A node's report of its load, for tests of what is planned from it. */
import type { NodeLoad } from '../../src/cluster/index.js';

/** By default the load has lasted, is well measured, and consists of its slots. */
export function nodeLoad({ slots = [], ...more }: Partial<NodeLoad>): NodeLoad {
  const requestsPerSecond = slots.reduce((sum, [, rate]) => sum + rate, 0);
  return { requestsPerSecond, samples: 10_000, hasLasted: true, slots, replicaReads: [], ...more };
}
