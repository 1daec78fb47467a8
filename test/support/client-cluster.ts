/**
 * Several reference servers that behave like the nodes of a replicated cluster. Each serves the slots that it leads,
 * refuses those that it does not have, and serves `nearest` and `degraded` reads from its copies. All servers share
 * one map, so their copies are always equal, unless a test gives a server its own map. Tests change a server's
 * behaviour with `disturb`.
 */

import { parseTopology, Routes } from '../../src/client/routing/routes.js';
import { Opcode, RequestFlag, type RequestFrame, Status } from '../../src/protocol/index.js';
import { slotOf } from '../../src/ring/index.js';
import { type Interception, ReferenceServer, type TopologyOverlay, topologyOf } from './client-server.js';

/** Replaces a server's reaction to a request; undefined leaves the reaction as it is. */
export type Disturbance = (frame: RequestFrame) => Interception | undefined;

const LEVEL = { PRIMARY: 0, QUORUM: 1, NEAREST: 2, DEGRADED: 3 } as const;
const isKeyed = (opcode: number): boolean => opcode >= Opcode.GET && opcode <= Opcode.APPEND;

export class ReferenceCluster {
  #routes: Routes;
  readonly #disturbances = new Map<string, Disturbance>();

  private constructor(
    readonly servers: readonly ReferenceServer[],
    private readonly overlay: TopologyOverlay,
  ) {
    this.#routes = this.#routesAt(1, overlay);
    const [first] = servers;
    for (const server of servers) {
      if (first !== undefined) server.items = first.items;
      server.topology = this.#routes.topology;
      server.intercept = (frame) => this.#disturbances.get(server.name)?.(frame) ?? this.#behave(server.name, frame);
    }
  }

  /** Starts servers a, b, c, ... on consecutive ports from `port`. */
  static async start(count: number, port: number, overlay: TopologyOverlay): Promise<ReferenceCluster> {
    const names = Array.from({ length: count }, (_, index) => 'abcde'[index] ?? `n${100 + index}`);
    const servers = await Promise.all(names.map((name, index) => ReferenceServer.start(name, port + index)));
    return new ReferenceCluster(servers, overlay);
  }

  get seeds(): string[] {
    return this.servers.map(({ address }) => address);
  }

  server(name: string): ReferenceServer {
    const server = this.servers.find((one) => one.name === name);
    if (server === undefined) throw new Error(`there is no server ${name}`);
    return server;
  }

  disturb(name: string, disturbance: Disturbance): void {
    this.#disturbances.set(name, disturbance);
  }

  calm(name: string): void {
    this.#disturbances.delete(name);
  }

  /** Leaves all requests to the server without a response, like SIGSTOP does. */
  freeze(name: string): void {
    this.disturb(name, () => 'ignore');
  }

  /** Publishes a new epoch in which these members are away. All servers learn of it and push it to clients. */
  publish(away: readonly string[], resting: readonly string[] = []): void {
    this.#routes = this.#routesAt(this.#routes.topology.epoch + 1, { ...this.overlay, away, resting });
    for (const server of this.servers) {
      server.topology = this.#routes.topology;
      server.epoch = this.#routes.topology.epoch;
      if (!away.includes(server.name)) server.push(server.topology);
    }
  }

  /** Names of the nodes that have a copy of the key, its leader first. */
  copiesOf(key: string): string[] {
    return this.#routes.copiesOf(slotOf(key)).map((member) => this.#routes.topology.members[member]?.name as string);
  }

  /** Returns `count` keys whose replica sets begin with these nodes, the leader first. */
  keysOf(copies: readonly string[], count: number): string[] {
    const keys: string[] = [];
    for (let i = 0; keys.length < count; i++) {
      const key = `key:${i}`;
      const names = this.copiesOf(key);
      if (copies.every((name, rank) => names[rank] === name)) keys.push(key);
    }
    return keys;
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.stop()));
  }

  #routesAt(epoch: number, overlay: TopologyOverlay): Routes {
    return new Routes(parseTopology(JSON.stringify(topologyOf(this.servers, epoch, overlay))));
  }

  #behave(name: string, { opcode, flags, key }: RequestFrame): Interception {
    if (!isKeyed(opcode)) return 'serve';
    const copies = this.copiesOf(key.toString('latin1'));
    const level = flags & RequestFlag.LEVEL_MASK;
    const isForCopies = opcode === Opcode.GET && (level === LEVEL.NEAREST || level === LEVEL.DEGRADED);
    const mayServe = isForCopies ? copies.includes(name) : copies[0] === name;
    return mayServe ? 'serve' : movedTo(this.#routes.topology.epoch);
  }
}

/** The response of a node that does not have the key's slot, as of this epoch. */
export function movedTo(epoch: number): Interception {
  const extras = Buffer.alloc(4);
  extras.writeUInt32LE(epoch);
  return { status: Status.MOVED, extras };
}
