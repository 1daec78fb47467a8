/** A world whose time a story moves on, step by step. */
import type { TopologyMember } from '../../../src/cluster/index.js';
import type { SimNode } from '../world/node.js';
import type { Random } from '../world/random.js';
import type { World } from '../world/world.js';

/** The cluster made no progress, so the story cannot go on. */
export class Stall extends Error {}

export class Stage {
  /** The two ends of each single link that was made late, or cut. */
  readonly badLinks: (readonly string[])[] = [];

  constructor(
    readonly world: World,
    readonly random: Random,
  ) {}

  get nowMs(): number {
    return this.world.schedule.nowMs;
  }

  memberOf({ name }: SimNode): TopologyMember | undefined {
    return this.world.view.members.find((member) => member.name === name);
  }

  async wait(leastMs: number, mostMs = leastMs): Promise<void> {
    await this.world.schedule.runUntil(this.nowMs + this.random.between(leastMs, mostMs));
  }

  /** Runs until the first event after which it is so. */
  async expect(what: string, withinMs: number, isSo: () => boolean): Promise<void> {
    if (isSo() || (await this.world.schedule.runUntil(this.nowMs + withinMs, isSo))) return;
    throw new Stall(`no progress: expected that ${what} within ${withinMs} ms`);
  }
}
