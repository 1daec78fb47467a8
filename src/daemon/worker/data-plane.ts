/**
 * JavaScript's part of a worker's connections. Native code serves the sockets on its own thread (native/server/), so
 * requests never wait for this code:
 *
 *   sockets ◀──▶ engine ──▶ news ──▶ Dispatcher ─┬▶ the worker's core (cluster/worker/): frames of other nodes, links
 *                   ▲                            └▶ control.ts, operator-endpoint.ts: hello, topology, statistics,
 * commands
 *                   │                               forwarder.ts, redis-port.ts: FORWARD, passwords of Redis clients
 *                   └── greet(), respond() ...
 */

import { createServer, type Server, type Socket } from 'node:net';
import { type ClusterSide, Dispatcher, type Forwarder } from '../../cluster/index.js';
import { Opcode, Role, Status, textFrame } from '../../protocol/index.js';
import type { ControlFrame, EngineOptions, Io, NativeTlsStream, NativeWorker } from '../../store/index.js';
import { until } from '../../system/until.js';
import type { Authenticator } from '../auth/authenticator.js';
import type { WorkerReport } from '../ipc/messages.js';
import type { RefusalCounts } from '../log/refused-connections.js';
import { TrafficMeter } from '../telemetry/traffic.js';
import type { Control, Guest } from './control.js';
import type { OperatorEndpoint } from './operator-endpoint.js';
import type { RedisPort } from './redis-port.js';

/** How long connections may take to send their last responses. */
const DRAIN_MS_MAX = 5_000;
/** Longer than a write waits for its replicas, and twice as long as a forwarded request waits for a silent node. */
const RESPONSE_MS_MAX = 12_000;
/** How long the other workers of the node may take to end their feeds. */
const FEEDS_MS_MAX = 3_000;
/** A node that has left the cluster, and still forwards, closes its connection within this time. */
const ABSENT_MS_MAX = 1_000;
/** How often drain() checks whether clients have left. */
const LOOK_MS = 5;
const NOTHING = Buffer.alloc(0);

export interface DataPlaneOptions extends EngineOptions {
  readonly native: NativeWorker;
  readonly control: Control;
  readonly operators: OperatorEndpoint;
  readonly cluster: ClusterSide;
  readonly forwarder: Pick<Forwarder, 'take' | 'ended'>;
  readonly redis: Pick<RedisPort, 'login'>;
  /** How long drain() waits for clients that stand still. */
  readonly farewellMs: number;
  /** Whether this node is away without resting, or is no member. */
  readonly isAbsent: (nodeNumber: number) => boolean;
}

export class DataPlane {
  /** How this machine reads and writes sockets. */
  readonly io: Io;
  /** Connections that have sent a control frame: all but those of Redis clients without AUTH. */
  readonly #guests = new Map<number, Guest>();
  readonly #servers: Server[] = [];
  readonly traffic: TrafficMeter;

  constructor(private readonly parts: DataPlaneOptions) {
    const { native, cluster, io, clientsMax, idleTimeoutMs, keepsIdleRedis, certificates } = parts;
    this.traffic = new TrafficMeter(native, this.#guests);
    const dispatcher = new Dispatcher(native, cluster, {
      onControl: (frame) => this.#onControl(frame),
      ended: (connection) => {
        this.#guests.delete(connection);
        parts.control.feed.ended(connection);
        parts.forwarder.ended(connection);
      },
    });
    this.io = native.serve({ io, clientsMax, idleTimeoutMs, keepsIdleRedis, certificates }, () =>
      dispatcher.dispatch(),
    );
  }

  /** A server that does not listen yet, for sockets that native code cannot open itself. */
  server(): Server {
    const server = createServer({ pauseOnConnect: true }, (socket) => void this.adopt(socket, false));
    this.#servers.push(server);
    return server;
  }

  /**
   * Takes over an accepted socket, or with `isDialled` one that this node opened to another. Returns the connection, or
   * undefined if it has closed or there is no room for it. `stream` encrypts it.
   */
  adopt(socket: Socket, isDialled: boolean, stream?: NativeTlsStream): number | undefined {
    const { _handle: handle } = socket as unknown as { readonly _handle: { readonly fd: number } | null };
    const connection = handle === null ? -1 : this.parts.native.adopt(handle.fd, isDialled, stream);
    // Native code has a descriptor of its own, which keeps the connection open.
    socket.destroy();
    return connection < 0 ? undefined : connection;
  }

  report(): Omit<WorkerReport, keyof RefusalCounts> {
    const { user, system } = process.cpuUsage();
    return { ...this.parts.native.connections(), cpuSeconds: (user + system) / 1e6 };
  }

  /** Closes the connections whose password or rights have changed, so that they have to sign in again. */
  dismissRevoked(users: Authenticator): void {
    for (const [connection, { user = '', grant }] of this.#guests) {
      if (grant !== undefined && !users.stillGrants(user, grant)) this.parts.native.hangUp(connection);
    }
  }

  /** Stops accepting, lets connections receive their last responses, closes them, and frees the worker's index. */
  async drain(): Promise<void> {
    this.parts.native.stopListening();
    for (const server of this.#servers) server.close();
    const haveLeft = await this.#dismissClients();
    // A feed that ends before its last frame was read is a gap for the subscribers of another node.
    await until(() => this.parts.native.connections().sinks === 0, LOOK_MS, FEEDS_MS_MAX);
    // If all clients have left, other nodes may still wait for data. Clients that did not leave had their time.
    if (haveLeft) await until(() => this.parts.native.connections().unsentBytes === 0, LOOK_MS, DRAIN_MS_MAX);
    this.parts.native.close();
  }

  /**
   * Makes clients leave with no request in doubt. The node runs no more of their requests, waits until other nodes have
   * confirmed the writes, sends the farewell, and waits until the clients have closed their connections. A client that
   * stands still reads the farewell when it goes on. If its connection were closed by then, the kernel would respond to
   * its next write with a reset, and the client would lose all unread responses. False: some clients stayed until the
   * deadline. Nodes that forward requests to this one are treated like clients. Native code closes the connection of a
   * Redis client when it has responded to all that it has read from it.
   */
  async #dismissClients(): Promise<boolean> {
    this.parts.native.dismissClients();
    const isNoneOutstanding = await until(() => this.parts.native.waiting() === 0, LOOK_MS, RESPONSE_MS_MAX);
    if (isNoneOutstanding) this.parts.control.feed.sayFarewell();
    else this.parts.native.sayFarewell(NOTHING);
    const saidAtMs = performance.now();
    const haveLeft = (): boolean => {
      if (performance.now() - saidAtMs >= ABSENT_MS_MAX) this.#hangUpOnAbsent();
      const { clients, forwarders } = this.parts.native.connections();
      return clients + forwarders === 0;
    };
    return until(haveLeft, LOOK_MS, this.parts.farewellMs);
  }

  /** A dead machine never closes its connections. */
  #hangUpOnAbsent(): void {
    for (const [connection, { node }] of this.#guests) {
      if (node !== undefined && this.parts.isAbsent(node)) this.parts.native.hangUp(connection);
    }
  }

  #onControl(frame: ControlFrame): void {
    const { connection, opcode } = frame;
    const guest = this.#guests.get(connection) ?? { isGreeted: false };
    this.#guests.set(connection, guest);
    if (this.parts.forwarder.take(frame, guest)) return;
    // A connection that has said hello is not on the Redis port.
    if (opcode === Opcode.LOGIN && guest.agreement === undefined) void this.parts.redis.login(frame, guest);
    else if (opcode === Opcode.OPERATE) void this.#operate(frame, guest);
    else this.#respond(frame, guest);
  }

  async #operate(frame: ControlFrame, { rights, user }: Guest): Promise<void> {
    const by = { user, address: this.parts.native.address(frame.connection) };
    this.parts.native.respond(frame.connection, await this.parts.operators.respond(frame, by, rights));
  }

  #respond(frame: ControlFrame, guest: Guest): void {
    const { connection, requestId } = frame;
    const { frame: response, isWelcome, isLast } = this.parts.control.respond(frame, guest);
    if (isWelcome) {
      const { node = 0, rights, role = Role.CLIENT } = guest;
      // Native code knows a forwarder or a feed by no number, so it may send nothing about replicas.
      const number = role === Role.PEER ? node : 0;
      const hasRoom = this.parts.native.greet(connection, role, number, response, rights?.roles, rights?.prefixes);
      if (!hasRoom) this.#refuseClient(connection, requestId);
      return;
    }
    this.parts.native.respond(connection, response);
    if (isLast) this.parts.native.finish(connection);
  }

  #refuseClient(connection: number, id: number): void {
    const { clients } = this.parts.native.connections();
    const limit = clients >= this.parts.clientsMax ? '--max-connections' : 'it is out of file descriptors';
    const sentence = `${clients} clients are connected, the most it serves (${limit})`;
    this.parts.native.respond(connection, textFrame(Status.BUSY, id, sentence));
    this.parts.native.finish(connection);
  }
}
