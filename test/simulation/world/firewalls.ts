/**
 * One-way partitions that last: a firewall drops the connections to one node, or those that it opens. That may
 * include its way to the registry. It must be away within `failoverMs` and stay out, also after it was given up.
 * No other member may become away (docs/internals/replication.md, rule 29).
 */

import type { Random } from '../../../rig/random.js';
import { failoverMsOf } from '../../../src/protocol/index.js';
import type { FaultPlan } from './parts.js';
import type { World } from './world.js';

/** Long enough for the node to ask for a lease again while the firewall still stands. */
export const FIREWALL_MS = 22_000;
const LOOK_MS = 100;

export class Firewalls {
  #hasStruck = false;

  constructor(
    private readonly world: World,
    private readonly random: Random,
  ) {}

  get faults(): readonly FaultPlan[] {
    return (['inbound', 'outbound'] as const).map((way) => {
      return { name: `${way} blocked`, meanPauseMs: 200, isAsked: true, run: () => this.#block(way) };
    });
  }

  #block(way: 'inbound' | 'outbound'): void {
    if (this.#hasStruck) return;
    this.#hasStruck = true;
    const { world } = this;
    const names = world.nodes.map(({ name }) => name);
    const coordinator = (world.registry.peek('coordinator')?.value as { name: string } | undefined)?.name;
    const victim = (world.seed % 2 === 0 && coordinator) || this.random.pick(names);
    world.note(`${way} connections of ${victim} are dropped`);
    for (const other of names) {
      if (way === 'inbound') world.network.block(other, victim);
      else world.network.block(victim, other);
    }
    if (way === 'outbound' && world.seed % 8 >= 4) world.registry.faults.unreachable.add(victim);
    this.#look(victim, world.schedule.nowMs);
  }

  #look(victim: string, sinceMs: number): void {
    const { world } = this;
    const tookMs = world.schedule.nowMs - sinceMs;
    const failoverMs = failoverMsOf(world.options.ttlMs, world.options.onPartition === 'fence');
    const present = world.view.members.filter(({ state }) => state === 'in').map(({ name }) => name);
    const evicted = world.nodes.find(({ name }) => name !== victim && !present.includes(name));
    if (evicted !== undefined) world.violation(`${evicted.name} is evicted, although ${victim} is cut off`);
    else if (tookMs > failoverMs && present.includes(victim)) world.violation(`${victim} is cut off, and still in`);
    else if (tookMs < FIREWALL_MS) world.schedule.after(LOOK_MS, () => this.#look(victim, sinceMs));
  }
}
