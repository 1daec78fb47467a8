/**
 * A node that drops acknowledged writes which no other node has must say so (docs/internals/replication.md, rule 22).
 * When a node is given up, its memory is compared with all others. When it is a member again with the same arena, each
 * slot in which it had such a write must be on record. So must a slot in which a returning node's write has lost
 * against an earlier one. A run without faults must record nothing.
 */
import { holds, overrules, ownWritesOf, versionOn, type Write } from '../check/memories.js';
import type { Damage } from './damage.js';
import type { SimNode } from './node.js';
import type { Observed } from './troubles.js';

const LOOK_MS = 100;

export class Discards {
  /** By incarnation: the slots that the arena has reported, and those that it has yet to. */
  readonly #recorded = new Map<string, Set<number>>();
  readonly #due = new Map<string, readonly number[]>();
  /** By incarnation: its own writes when it began to return. */
  readonly #returned = new Map<string, readonly Write[]>();
  readonly #cleared: Buffer[] = [];
  /** The most by which a node may have misjudged another's clock so far. */
  #skewMs = 0;

  constructor(private readonly world: Observed & { readonly damage: Damage; readonly isQuiet: boolean }) {
    world.schedule.every(LOOK_MS, () => this.look());
  }

  get isAnyRecorded(): boolean {
    return this.#recorded.size > 0;
  }

  noteGivenUp(node: SimNode): void {
    const others = this.world.nodes.filter((other) => other !== node && !other.hasLeft);
    const lone = this.#writesOf(node).filter((write) => !others.some(({ walk }) => holds(walk, write)));
    this.#returned.delete(node.identity.incarnation);
    this.expect(node, [...new Set(lone.map(({ slot }) => slot))]);
  }

  noteReturning(node: SimNode): void {
    this.#returned.set(node.identity.incarnation, this.#writesOf(node));
  }

  /** An application begins to clear these keys. */
  noteClear(prefix: Buffer): void {
    this.#cleared.push(prefix);
  }

  /** The node is given up with writes in these slots that only it has. */
  expect({ identity }: SimNode, slots: readonly number[]): void {
    this.#due.set(identity.incarnation, [...(this.#due.get(identity.incarnation) ?? []), ...slots]);
  }

  /** Takes the node's discarded slots, as its primary process does. */
  take({ arena, identity: { incarnation }, name }: SimNode): void {
    const slots = arena.takeDiscardedSlots();
    if (slots.length === 0 || this.world.mutations.has('discardsUntold')) return;
    this.world.sometimes(true, 'a node recorded the writes that it discarded');
    if (this.world.isQuiet) this.world.violation(`${name} records discarded writes, although the run has no fault`);
    this.#recorded.set(incarnation, new Set([...(this.#recorded.get(incarnation) ?? []), ...slots]));
  }

  look(): void {
    const { nodes, view, damage } = this.world;
    const clocks = nodes.map(({ wallMs }) => wallMs);
    this.#skewMs = Math.max(this.#skewMs, Math.max(...clocks) - Math.min(...clocks) + LOOK_MS);
    for (const node of nodes.filter(({ isUp }) => isUp)) {
      this.take(node);
      const { incarnation } = node.identity;
      const isBack = view.members.some(({ name, state }) => name === node.name && state === 'in');
      if (!isBack || node.arena.epoch() < view.epoch) continue;
      const isOverruled = (write: Write): boolean =>
        overrules(versionOn(node, write) ?? write.version, write.version, this.#skewMs);
      const overruled = this.#returned.get(incarnation)?.filter(isOverruled) ?? [];
      const due = [...(this.#due.get(incarnation) ?? []), ...overruled.map(({ slot }) => slot)];
      this.world.sometimes(overruled.length > 0, 'a returning node lost a write to an earlier one');
      this.#due.delete(incarnation);
      this.#returned.delete(incarnation);
      // A write whose replica has died since is not stranded, and the slot's next leader is in doubt.
      const isTold = (slot: number): boolean =>
        this.#recorded.get(incarnation)?.has(slot) === true || damage.isReported(slot);
      const untold = due.filter((slot) => !isTold(slot));
      if (untold.length > 0) this.world.violation(`${node.name} has discarded writes of slot ${untold[0]}, unrecorded`);
    }
  }

  /** Another node may have had a write and lack it now: if it is full, forgets clears, or replays another region's. */
  #writesOf(node: SimNode): Write[] {
    const { options, damage } = this.world;
    const isJudged = options.rf > 1 && !options.isFull && !damage.hasClearStorm && options.region === undefined;
    return isJudged ? ownWritesOf(node, this.#cleared) : [];
  }
}
