/**
 * A node's HTTP server, on a thread of its own (port.ts): connections, their limits, and the routes.
 *
 * It serves `/v1/cache` and the dashboard's files itself, and asks the main thread for all that needs the node's state.
 * It is for people, probes and scripts. Applications use the data port, which is much faster.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { loadAddon } from '../../store/load.js';
import type { OwnSide } from '../ipc/own-client.js';
import type { ProblemLog } from '../log/log.js';
import type { HttpRefusals } from '../log/refused-connections.js';
import { Budget } from './budget.js';
import type { CacheRoute } from './cache/route.js';
import { readDashboard } from './dashboard.js';
import type { Caller, Gate, HttpCall } from './gate.js';
import type { HttpBoot, NodeRequest } from './messages.js';
import { readCommand } from './operator.js';
import { SingleRequest } from './request.js';
import { errorReply, HttpError, type Reply, respond } from './respond.js';
import { type Pems, serveTls } from './tls.js';

const CACHE_PATH = '/v1/cache/';
/** Enough for probes, scrapes and dashboards. */
const CONNECTIONS_MAX = 1_000;
/** File descriptors that stay free for the registry, probes and new workers; a quarter of a low limit. */
const SPARE_DESCRIPTORS_MAX = 64;
/** Connections that stay although descriptors are short, so that probes and scrapes get through. */
const CONNECTIONS_MIN = 8;
/** How often spare descriptors are counted without a new connection: with none left, Node drops those unseen. */
const SPARE_LOOK_MS = 2_000;
const HEADERS_MS_MAX = 10_000;
/** Enough for a value of 16 MiB over a slow line. */
const REQUEST_MS_MAX = 60_000;
const KEEPALIVE_MS = 30_000;
/** How long a node that stops waits for requests in flight. */
const CLOSE_MS_MAX = 5_000;

/** Pages that need no user, since probes have no passwords. */
const PROBES: readonly string[] = ['/livez', '/readyz'];
const NOBODY: Caller = { roles: [], prefixes: [], address: '' };

interface ServerParts extends HttpBoot {
  readonly gate: Gate;
  readonly log: ProblemLog;
  readonly refusals: HttpRefusals;
  readonly askNode: (request: NodeRequest) => Promise<Reply>;
}

interface Connection {
  readonly socket: Socket;
  /** Its request is being answered. */
  isAsking: boolean;
}

export class HttpServer {
  readonly #server: Server;
  /** By the client's address. The first one has been without an answer for longest. */
  readonly #connections = new Map<string, Connection>();
  /** Replaces the certificates. Undefined without TLS. */
  readonly renew: ((pems: Pems) => void) | undefined;
  readonly #spareTimer = setInterval(() => this.#spareDescriptors(), SPARE_LOOK_MS).unref();
  readonly #dashboard = readDashboard();
  /** Requests at the main thread, which stay there if their callers hang up. Probes do not wait for the others. */
  readonly #asking = { probes: new Budget(CONNECTIONS_MAX), others: new Budget(CONNECTIONS_MAX) };
  /** Undefined while the node starts. */
  #own: OwnSide | undefined;
  #cache: CacheRoute | undefined;

  constructor(private readonly parts: ServerParts) {
    const limits = { headersTimeout: HEADERS_MS_MAX, requestTimeout: REQUEST_MS_MAX, keepAliveTimeout: KEEPALIVE_MS };
    const options = { ...limits, IncomingMessage: SingleRequest };
    this.#server = createServer(options, (request, response) => void this.#serve(request, response));
    this.#server.on('upgrade', (_, socket) => socket.destroy());
    this.renew = parts.pems && serveTls(this.#server, parts.pems, parts.config.tlsClientAuth);
    this.#server.on('connection', (socket) => this.#admit(socket));
  }

  /** Adds a connection, and closes another one if there are too many. */
  #admit(socket: Socket): void {
    const address = addressOf(socket);
    this.#connections.set(address, { socket, isAsking: false });
    socket.once('close', () => this.#connections.delete(address));
    if (this.#connections.size > CONNECTIONS_MAX) this.#closeOldest();
    this.#spareDescriptors();
  }

  /** Closes the oldest connections while the process is short of file descriptors. */
  #spareDescriptors(): void {
    for (;;) {
      const { limit, free } = loadAddon().descriptors(SPARE_DESCRIPTORS_MAX);
      if (free >= Math.min(SPARE_DESCRIPTORS_MAX, limit / 4)) return;
      if (this.#connections.size <= CONNECTIONS_MIN) {
        if (free === 0) this.parts.refusals.descriptors(0, limit);
        return;
      }
      this.#closeOldest();
      this.parts.refusals.descriptors(1, limit);
    }
  }

  /**
   * Closes the connection that has been without an answer for longest. A long download looks old, so connections with
   * a request are passed over, but only in the older half: a new connection needs time to send its request.
   */
  #closeOldest(): void {
    const older = [...this.#connections].slice(0, this.#connections.size / 2);
    const [address = '', connection] = older.find(([, { isAsking }]) => !isAsking) ?? older[0] ?? [];
    this.#connections.delete(address);
    connection?.socket.destroy();
  }

  /** Resolves to the port. */
  async listen(): Promise<number> {
    await once(this.#server.listen({ ...this.parts.config.http, exclusive: true }), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  /** The workers serve: all paths are available from now on. */
  begin(own: OwnSide): void {
    this.#own = own;
  }

  /** Answers the requests in flight, and closes all connections. */
  async close(): Promise<void> {
    clearInterval(this.#spareTimer);
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const { socket, isAsking } of this.#connections.values()) if (!isAsking) socket.destroy();
    const killing = setTimeout(() => {
      for (const { socket } of this.#connections.values()) socket.destroy();
    }, CLOSE_MS_MAX);
    await closed;
    clearTimeout(killing);
    this.#cache?.close();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const address = addressOf(request.socket);
    const connection = this.#connections.get(address);
    if (connection !== undefined) connection.isAsking = true;
    response.once('finish', () => {
      if (connection === undefined || !this.#connections.delete(address)) return;
      connection.isAsking = false;
      // Moves it to the end of the map, behind all connections that wait for an answer.
      this.#connections.set(address, connection);
      if (!this.#server.listening) connection.socket.destroySoon();
    });
    try {
      await this.#route(request, response);
    } catch (error) {
      this.#fail(request, response, error);
    }
  }

  #fail({ socket, method, complete }: IncomingMessage, response: ServerResponse, error: unknown): void {
    if (socket.destroyed) return;
    if (error instanceof HttpError && (error.code === 'BUSY' || response.headersSent)) {
      this.parts.refusals.dropped(socket.remoteAddress ?? '', error.message);
    }
    const reply = errorReply(error, method, this.parts.log);
    if (response.headersSent) socket.destroy();
    // The unread rest of a refused body would be taken for the next request.
    else respond(complete ? response : response.setHeader('connection', 'close'), reply);
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { gate, refusals, pagePaths } = this.parts;
    const target = request.url ?? '/';
    const path = target.split('?', 1)[0] ?? '/';
    const query = new URLSearchParams(target.slice(path.length));
    const caller = PROBES.includes(path) ? NOBODY : await gate.admit(request, response, refusals);
    const file = this.#dashboard[path];
    if (file !== undefined || pagePaths.includes(path)) {
      if (request.method === 'GET' || request.method === 'HEAD') {
        return file === undefined ? this.#askNode(response, { kind: 'page', path, caller }) : file(response);
      }
      response.setHeader('allow', 'GET, HEAD');
      throw new HttpError(405, `${request.method} is not offered at ${target}`);
    }
    if (this.#own === undefined) throw new HttpError(503, 'the node is starting');
    const call = { request, response, caller, path, query };
    if (path.startsWith(CACHE_PATH)) return this.#serveKey(call, this.#own);
    return this.#askNode(response, { kind: 'command', command: await readCommand(call), caller });
  }

  async #serveKey(call: HttpCall, own: OwnSide): Promise<void> {
    if (this.#cache === undefined) {
      const { CacheRoute } = await import('./cache/route.js');
      this.#cache ??= new CacheRoute(own, this.parts.config.maxValue);
    }
    return this.#cache.serve(call, call.path.slice(CACHE_PATH.length));
  }

  async #askNode(response: ServerResponse, request: NodeRequest): Promise<void> {
    const budget = request.caller === NOBODY ? this.#asking.probes : this.#asking.others;
    respond(response, await budget.run(() => this.parts.askNode(request)));
  }
}

/** Identifies a connection. A TLS socket has the same address as the socket below it. */
const addressOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;
