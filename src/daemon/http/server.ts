/**
 * A node's HTTP server, on a thread of its own (port.ts): connections, their limits, and the routes.
 *
 * It serves `/v1/cache` and the dashboard's files itself, and asks the main thread for all that needs the node's state.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import type { OwnSide } from '../ipc/own-client.js';
import type { ProblemLog } from '../log/log.js';
import type { HttpRefusals } from '../log/refused-connections.js';
import { Budget } from './budget.js';
import type { CacheRoute } from './cache/route.js';
import { CONNECTIONS_MAX, Connections } from './connections.js';
import { readDashboard } from './dashboard.js';
import type { Caller, Gate } from './gate.js';
import type { HttpBoot, NodeRequest } from './messages.js';
import { readCommand } from './operator.js';
import { SingleRequest } from './request.js';
import { errorReply, HttpError, type Reply, respond } from './respond.js';
import { type Pems, serveTls } from './tls.js';

const CACHE_PATH = '/v1/cache/';
const HEADERS_MS_MAX = 10_000;
/** Enough for a value of 16 MiB over a slow line. */
const REQUEST_MS_MAX = 60_000;
const KEEPALIVE_MS = 30_000;

/** Pages that need no user, since probes have no passwords. */
const PROBES: readonly string[] = ['/livez', '/readyz'];
const NOBODY: Caller = { roles: [], prefixes: [], address: '' };
const NO_QUERY = new URLSearchParams();
const STARTING = new HttpError(503, 'the node is starting');

interface ServerParts extends HttpBoot {
  readonly gate: Gate;
  readonly log: ProblemLog;
  readonly refusals: HttpRefusals;
  readonly askNode: (request: NodeRequest) => Promise<Reply>;
}

export class HttpServer {
  readonly #server: Server;
  readonly #connections: Connections;
  /** Replaces the certificates. Undefined without TLS. */
  readonly renew: ((pems: Pems) => void) | undefined;
  readonly #dashboard = readDashboard();
  /** Requests at the main thread, which stay there if their callers hang up. Probes do not wait for the others. */
  readonly #asking = { probes: new Budget(CONNECTIONS_MAX), others: new Budget(CONNECTIONS_MAX) };
  /** Undefined while the node starts. */
  #own: OwnSide | undefined;
  #cache: CacheRoute | undefined;

  constructor(private readonly parts: ServerParts) {
    this.#connections = new Connections(parts.refusals);
    const limits = { headersTimeout: HEADERS_MS_MAX, requestTimeout: REQUEST_MS_MAX, keepAliveTimeout: KEEPALIVE_MS };
    const options = { ...limits, IncomingMessage: SingleRequest };
    this.#server = createServer(options, (request, response) => void this.#serve(request, response));
    this.#server.on('upgrade', (_, socket) => socket.destroy());
    this.renew = parts.pems && serveTls(this.#server, parts.pems, parts.config.tlsClientAuth);
    this.#server.on('connection', (socket) => this.#admit(socket));
  }

  /** Adds a connection, and closes another one if there are too many. */
  #admit(socket: Socket): void {
    this.#connections.add(socket);
    if (this.#connections.size > CONNECTIONS_MAX) this.#connections.closeOldest();
    this.#connections.spareDescriptors();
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
    this.#server.close();
    await this.#connections.close();
    this.#cache?.close();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const connection = this.#connections.of(request.socket);
    if (connection !== undefined) {
      connection.asking++;
      response.on('finish', () => this.#connections.answered(connection));
    }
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
    const queryAt = target.indexOf('?');
    const path = queryAt < 0 ? target : target.slice(0, queryAt);
    const query = queryAt < 0 ? NO_QUERY : new URLSearchParams(target.slice(queryAt));
    const caller = PROBES.includes(path) ? NOBODY : await gate.admit(request, response, refusals);
    const call = { request, response, caller, path, query };
    if (path.startsWith(CACHE_PATH)) {
      return await (this.#cache ?? (await this.#loadCache())).serve(call, path.slice(CACHE_PATH.length));
    }
    const file = this.#dashboard[path];
    if (file !== undefined || pagePaths.includes(path)) {
      if (request.method === 'GET' || request.method === 'HEAD') {
        return file === undefined ? this.#askNode(response, { kind: 'page', path, caller }) : file(response);
      }
      response.setHeader('allow', 'GET, HEAD');
      throw new HttpError(405, `${request.method} is not offered at ${target}`);
    }
    if (this.#own === undefined) throw STARTING;
    return this.#askNode(response, { kind: 'command', command: await readCommand(call), caller });
  }

  async #loadCache(): Promise<CacheRoute> {
    if (this.#own === undefined) throw STARTING;
    const { CacheRoute } = await import('./cache/route.js');
    this.#cache ??= new CacheRoute(this.#own, this.parts.config.maxValue);
    return this.#cache;
  }

  async #askNode(response: ServerResponse, request: NodeRequest): Promise<void> {
    const budget = request.caller === NOBODY ? this.#asking.probes : this.#asking.others;
    respond(response, await budget.run(() => this.parts.askNode(request)));
  }
}
