/**
 * One cluster goes through every kind of change under a light load. After each step every key is read back, and the
 * nodes' evictions are counted.
 *
 *   join     c joins a and b
 *   restart  b stops gracefully, and starts again with its arena
 *   kill     c is killed, and the keys are read while it is away
 *   refill   c returns without its arena
 *   drain    a leaves, so the keys are read from copies that earlier steps have made
 *
 * All keys were acknowledged by both copies, so not even the kill may lose one.
 */
import { formatNumber } from '../../src/bench/report/index.js';
import { failed, figure, tell } from '../load/phases.js';
import type { Context, Measurement } from '../suite.js';
import { KeySet } from './keys.js';
import { Stage, since } from './stage.js';

/** Small values, so that many keys fit: the index has to cope with their number. */
const VALUE_BYTES = 10;

interface Step {
  readonly name: string;
  /** Callers may notice this step. */
  readonly isFault?: boolean;
  run(stage: Stage): Promise<void>;
}

const STEPS: readonly Step[] = [
  {
    name: 'join',
    async run(stage) {
      const sinceMs = performance.now();
      await stage.cluster.startNode('c');
      await stage.ended(sinceMs, 'abc');
    },
  },
  {
    name: 'restart',
    async run(stage) {
      const node = stage.cluster.node('b');
      await node.stop();
      await node.start();
      await stage.whole();
    },
  },
  {
    name: 'kill',
    isFault: true,
    async run(stage) {
      const node = stage.cluster.node('c');
      await node.kill();
      await stage.failedOver(node);
    },
  },
  {
    name: 'refill',
    isFault: true,
    async run(stage) {
      await stage.cluster.deleteArena('c');
      await stage.cluster.node('c').start();
      await stage.whole();
    },
  },
  {
    name: 'drain',
    async run(stage) {
      const sinceMs = performance.now();
      await stage.cluster.ask('a/drain');
      await stage.ended(sinceMs, 'bc');
      await stage.cluster.node('a').hasEnded();
    },
  },
];

export async function stepFigures(context: Context, id: string, count: number, tags: number): Promise<Measurement[]> {
  const keys = new KeySet({ count, tags, valueBytes: VALUE_BYTES });
  // The killed node must stay a member while the keys are read.
  const stage = await Stage.open(context, keys, { nodes: 2, hasArenas: true, words: ['--grace=10m'] });
  const figures: Measurement[] = [];
  const totals = { missing: 0, evicted: 0, failed: 0 };
  for (const { name, isFault, run } of STEPS) {
    await stage.load.mark();
    const beganAtMs = performance.now();
    await run(stage);
    figures.push(figure(`${id}.${name}`, 's', (performance.now() - beganAtMs) / 1_000));
    const [took, doneAtMs, phase] = [since(beganAtMs), performance.now(), await stage.load.mark()];
    const missing = await stage.countMissing();
    const evicted = await stage.evictions();
    context.note(
      `${id}: ${name} took ${took}; ${formatNumber(missing)} keys missing, ${formatNumber(evicted)} evicted, ` +
        `read in ${since(doneAtMs)}`,
    );
    if (failed(phase) > 0) tell(context, `${id}: ${name}`, phase);
    totals.missing = Math.max(totals.missing, missing + phase.misses);
    totals.evicted = Math.max(totals.evicted, evicted);
    if (isFault !== true) totals.failed += failed(phase);
  }
  await stage.load.stop();
  await stage.close();
  return [
    figure(`${id}.missing`, 'keys', totals.missing),
    figure(`${id}.evicted`, 'items', totals.evicted),
    figure(`${id}.failed`, 'requests', totals.failed),
    ...figures,
  ];
}
