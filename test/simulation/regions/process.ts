/** A process or thread with real clients of any region. When it is killed, its connections close. */
import type { Socket } from 'node:net';
import type { Random } from '../../../rig/random.js';
import type { Begun } from '../../../src/client/calls/call.js';
import type { Draft } from '../../../src/client/calls/request.js';
import { type ConnectOptions, Henge } from '../../../src/client/index.js';
import { type LockEnvironment, realEnvironment } from '../../../src/client/locks/environment.js';
import type { ClientSettings } from '../../../src/client/options.js';
import { RequestRouter } from '../../../src/client/routing/request-router.js';
import { Routes } from '../../../src/client/routing/routes.js';
import { Application } from '../world/application.js';
import { SLOTS } from '../world/node.js';
import { openSocket } from '../world/socket.js';
import type { World } from '../world/world.js';

/** Sees each request for a key, and may change it before it calls `issue`. */
export type Tap = (draft: Draft, issue: () => Promise<unknown>) => Promise<unknown>;

export class Process extends Application {
  readonly #sockets: Socket[] = [];

  constructor(
    private readonly world: World,
    readonly host: string,
    private readonly random: Random,
  ) {
    super(world.schedule);
  }

  /** Runs code of the process in an event of its own, so that its promises do not mix with those of another. */
  soon(code: () => void, delayMs = 0): void {
    this.schedule.after(delayMs, () => this.enter(code));
  }

  /** Only for code of this process. */
  connect(options: ConnectOptions, tap?: Tap): Henge {
    const { host, random } = this;
    const dial: ClientSettings['dial'] = (endpoint) => {
      const socket = openSocket(this.world.network, this, { host, endpoint, route: undefined });
      this.#sockets.push(socket);
      return { socket, isSecure: false };
    };
    const clock = (): number => Math.floor(this.schedule.nowMs);
    return new Henge(
      { name: host, forward: 'never', ...options },
      (settings, events) => new TappedRouter({ host, tap }, { ...settings, dial }, events, clock, () => random.next()),
    );
  }

  override kill(): void {
    super.kill();
    for (const socket of this.#sockets.splice(0)) socket.destroy();
  }
}

class TappedRouter extends RequestRouter {
  constructor(
    private readonly sim: { readonly host: string; readonly tap: Tap | undefined },
    ...parts: ConstructorParameters<typeof RequestRouter>
  ) {
    super(...parts);
  }

  /** Runs are equal in all processes. */
  get lockEnvironment(): LockEnvironment {
    return { ...realEnvironment(), clientId: this.sim.host, host: this.sim.host, pid: 1 };
  }

  override issue(draft: Draft, begun?: Begun): Promise<unknown> {
    return this.sim.tap === undefined
      ? super.issue(draft, begun)
      : this.sim.tap(draft, () => super.issue(draft, begun));
  }
}

/** Replaces a method of a class. Returns a function that undoes it. */
export function replaceMethod<T, Name extends keyof T>(
  prototype: T,
  name: Name,
  replacementOf: (real: T[Name]) => T[Name] & ThisType<T>,
): () => void {
  const real = prototype[name];
  prototype[name] = replacementOf(real);
  return () => {
    prototype[name] = real;
  };
}

/**
 * Lets clients fold all slots into the few of a world, as its nodes do. Shared keys cannot get a hash tag in front
 * (tag-keys.ts), since their prefixes count. Returns functions that undo it.
 */
export function foldSlots(): (() => void)[] {
  type BySlot = (this: Routes, slot: number, ...rest: unknown[]) => unknown;
  const names = ['leaderOf', 'turn', 'copiesOf', 'replicaSetOf', 'detourOf'] as const;
  const folded = (real: BySlot): BySlot =>
    function (slot, ...rest) {
      return real.call(this, slot % SLOTS, ...rest);
    };
  return names.map((name) => replaceMethod(Routes.prototype as Record<typeof name, BySlot>, name, folded));
}
