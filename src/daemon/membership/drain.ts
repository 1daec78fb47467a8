/**
 * How a node leaves its cluster. An operator asks for it, or the node is about to stop (`--drain-on-stop`). Other nodes
 * take over its data, the coordinator removes it from the list of members, its record says `gone`, and the daemon ends.
 *
 * A node that is about to stop waits as long as another member could take its data. If there is none, because it is the
 * last member or all others stop too, it withdraws the request and stops like a node that will return.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BaseMember, Registry, TopologyView } from '../../cluster/index.js';
import { ConfigError } from '../config/config.js';
import type { Logger } from '../log/log.js';
import { directMember, leave } from './member-record.js';

/** How long a node that has left goes on sending its clients to other nodes. */
const FAREWELL_MS = 2_000;
const POLL_MS = 100;

export class Leaving {
  /** `asking`: the registry is asked whether this node may end. `over`: it ends, whether it has left or not. */
  #phase: 'joining' | 'member' | 'asking' | 'left' | 'over' = 'joining';
  #onLeft: () => void = () => {};
  /** Resolves when the node was asked to leave and other nodes lead its slots. */
  readonly left = new Promise<void>((resolve) => {
    this.#onLeft = resolve;
  });

  /** @param view gives the topology as this node knows it now */
  constructor(
    private readonly registry: Registry,
    private readonly self: BaseMember,
    private readonly log: Logger,
    private readonly view: () => TopologyView,
  ) {}

  close(): void {
    this.#phase = 'over';
  }

  /** Looks at a new topology. A member that was asked to leave has left when the topology no longer lists it. */
  async consider({ members }: TopologyView): Promise<void> {
    const isMember = members.some(({ name }) => name === this.self.name);
    if (isMember && this.#phase === 'joining') this.#phase = 'member';
    if (isMember || this.#phase !== 'member') return;
    this.#phase = 'asking';
    let hasLeft: boolean | undefined;
    while (hasLeft === undefined && this.#phase === 'asking') {
      hasLeft = await leave(this.registry, this.self).catch((error: unknown) => {
        this.log.warn({ event: 'leave-failed', err: error }, 'the registry does not say whether this node may end');
        return undefined;
      });
      if (hasLeft === undefined) await sleep(FAREWELL_MS);
    }
    if (this.#phase === 'asking') this.#phase = hasLeft ? 'left' : 'member';
    if (!hasLeft) return;
    this.log.info({ event: 'left' }, `${this.self.name} has left the cluster`);
    // Clients that do not know yet are redirected meanwhile. Closing their connections would fail requests in flight.
    await sleep(FAREWELL_MS);
    this.#onLeft();
  }

  /** Leaves the cluster. Resolves when the node has left, when it cannot leave, or when `signal` aborts the waiting. */
  async beforeStop(signal: AbortSignal): Promise<void> {
    try {
      await directMember(this.registry, this.self.name, { wanted: 'drain' });
    } catch (error) {
      const why = error instanceof ConfigError ? { why: error.message } : { err: error };
      this.log.warn({ event: 'stays', ...why }, `${this.self.name} stops without leaving the cluster`);
      return;
    }
    this.log.info({ event: 'leaving' }, `${this.self.name} leaves the cluster before it stops`);
    const isOver = this.left.then(() => true);
    while (!(await Promise.race([isOver, sleep(POLL_MS, false)]))) {
      if (this.#phase === 'left' || (!signal.aborted && this.#isAnybodyThere())) continue;
      await this.#stayAfterAll(signal.aborted ? 'it was told again to stop' : 'no other node could take its items');
      return;
    }
  }

  #isAnybodyThere(): boolean {
    const { members, next } = this.view();
    const isStaying = (name: string): boolean => next === undefined || next.some((place) => place.name === name);
    return members.some(
      ({ name, state }) => name !== this.self.name && (state === 'in' || state === 'returning') && isStaying(name),
    );
  }

  async #stayAfterAll(why: string): Promise<void> {
    this.log.warn({ event: 'stays', why }, `${this.self.name} stops without leaving the cluster: ${why}`);
    await directMember(this.registry, this.self.name, { wanted: 'in' }).catch((error: unknown) => {
      this.log.warn({ event: 'stays-failed', err: error }, 'the registry still lists this node as leaving');
    });
  }
}
