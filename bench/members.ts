/**
 * Counts the messages, connections and registry requests of large clusters in the simulator (see census.ts).
 * Nothing is timed, so the figures are the same on every machine.
 *
 * Each case starts a cluster that lacks one node, adds the rest, leaves it idle, and kills a member. A cluster has at
 * most 128 members, so with 300 nodes the figures include 172 nodes that were refused and wait.
 *
 * Messages grow with the workers and with the square of the members, since each link carries two heartbeats a second.
 * Watch events of the registry grow with the square too, but only during a change.
 */
import { MEMBERS_MAX } from '../src/cluster/index.js';
import type { Counts } from '../test/simulation/census.js';
import { type Context, type Measurement, measureCases, type Suite } from './suite.js';

const SIZES = [10, 30, 100, 300];
const QUICK_SIZES = [10, 30];
const IDLE_MS = 4_000;

export const membersSuite: Suite = {
  name: 'members',
  summary: 'messages, connections and registry requests of 10 to 300 simulated nodes',
  run(context) {
    const sizes = context.isQuick ? QUICK_SIZES : SIZES;
    const cases = sizes.map((nodes) => ({ name: String(nodes), measure: () => count(context, nodes) }));
    return measureCases(context, cases);
  },
};

async function count(context: Context, nodes: number): Promise<Measurement[]> {
  context.note(`${nodes} nodes`);
  // Loaded here, because it loads the addon, which other suites do not need in this process.
  const { Census } = await import('../test/simulation/census.js');
  const members = Math.min(nodes, MEMBERS_MAX);
  using census = new Census({ nodes: members - 1 });
  const start = await census.start();
  await census.idle(0);
  const join = await census.join(nodes - members + 1, members);
  const idle = await census.idle(IDLE_MS);
  const kill = await census.kill();
  const figures = (phase: string, counts: Counts, unit: string, divisor = 1): Measurement[] =>
    (['messages', 'connections', 'registryRequests', 'watchEvents'] as const).map((name) => {
      return { id: `members.${nodes}.${phase}.${name}`, unit, values: [counts[name] / divisor] };
    });
  return [
    { id: `members.${nodes}.members`, unit: 'nodes', values: [census.world.view.members.length] },
    ...figures('start', start, 'in all'),
    ...figures('idle', idle, '/s', IDLE_MS / 1_000),
    ...figures('join', join, 'in all'),
    { id: `members.${nodes}.join.epochs`, unit: 'epochs', values: [join.epochs] },
    ...figures('kill', kill, 'in all'),
  ];
}
