/**
 * A node's HTTP server, in the primary process: health, metrics, topology, single keys, and the dashboard.
 *
 * It is for people, probes and scripts. Applications use the data port, which is much faster. Single keys also go
 * through the data port, by a client of our own, so the primary process never touches the store's data.
 *
 * The server opens before everything else of a node, so `/livez` and `/readyz` answer during a long start. All other
 * paths answer 503 until the node has started.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { withoutRows } from '../../cluster/index.js';
import { loadAddon } from '../../store/index.js';
import type { Certificates } from '../auth/certificates.js';
import { formatHostPort, type HostPort, isLoopback } from '../config/units.js';
import type { Health } from '../primary/health.js';
import { explained } from '../primary/taken.js';
import { Beat } from '../system/beat.js';
import type { Logger } from '../telemetry/log.js';
import type { Metrics } from '../telemetry/metrics.js';
import { Refusals } from '../telemetry/refusals.js';
import type { Timeline } from '../telemetry/timeline.js';
import { CACHE_PATH, type CacheDoor } from './cache.js';
import { readDashboard } from './dashboard.js';
import { readCluster, readHistory, readShares, readTraffic, shared, trafficFor } from './figures.js';
import type { Caller, Gate } from './gate.js';
import type { NodeState } from './node-state.js';
import { obey } from './operator.js';
import { SingleRequest } from './request.js';
import { HttpError, respond, respondJson } from './respond.js';
import { readSlots } from './slot-map.js';
import { serveTls } from './tls.js';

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

/** The parts of a started node that the pages need. */
export interface Shown {
  readonly node: NodeState;
  readonly cache: CacheDoor;
}

export interface HttpParts {
  readonly health: Health;
  readonly log: Logger;
  readonly gate: Gate;
  /** Undefined: the port does not use TLS. */
  readonly certificates: Certificates | undefined;
  readonly timeline: Timeline;
}

type Pages = Readonly<Record<string, (response: ServerResponse, caller: Caller) => void | Promise<void>>>;

interface Connection {
  readonly socket: Socket;
  /** Its request is being answered. */
  isAsking: boolean;
}

export class HttpServer {
  readonly #server: Server;
  /** By the client's address. The first one has been without an answer for longest. */
  readonly #connections = new Map<string, Connection>();
  /** The address that listen() has bound. */
  address: HostPort = { host: '', port: 0 };
  readonly refusals: Refusals;
  readonly #spareBeat = new Beat(SPARE_LOOK_MS, () => this.#spareDescriptors());
  #shown: Shown | undefined;
  readonly #view = shared(() => readCluster(this.#started.node));
  readonly #history = shared(() => readHistory(this.#started.node));
  readonly #traffic = shared(() => readTraffic(this.#started.node));
  readonly #shares = shared(() => readShares(this.#started.node));
  readonly #slots = shared(() => readSlots(this.#started.node));
  #metrics: Promise<Metrics> | undefined;

  constructor(private readonly parts: HttpParts) {
    this.refusals = new Refusals(parts.log);
    const limits = { headersTimeout: HEADERS_MS_MAX, requestTimeout: REQUEST_MS_MAX, keepAliveTimeout: KEEPALIVE_MS };
    const options = { ...limits, IncomingMessage: SingleRequest };
    this.#server = createServer(options, (request, response) => void this.#serve(request, response));
    this.#server.on('upgrade', (_, socket) => socket.destroy());
    if (parts.certificates !== undefined) serveTls(this.#server, parts.certificates);
    this.#server.on('connection', (socket) => this.#admit(socket));
  }

  /** Adds a connection. If there are too many, the one that has been without an answer for longest is closed. */
  #admit(socket: Socket): void {
    const address = addressOf(socket);
    this.#connections.set(address, { socket, isAsking: false });
    socket.once('close', () => this.#connections.delete(address));
    const [oldest] = this.#connections.values();
    if (this.#connections.size > CONNECTIONS_MAX) oldest?.socket.destroy();
    this.#spareDescriptors();
  }

  /** Closes the oldest connections while the process is short of file descriptors. */
  #spareDescriptors(): void {
    for (;;) {
      const { limit, free } = loadAddon().descriptors(SPARE_DESCRIPTORS_MAX);
      if (free >= Math.min(SPARE_DESCRIPTORS_MAX, limit / 4)) return;
      const [oldest] = this.#connections;
      if (oldest === undefined || this.#connections.size <= CONNECTIONS_MIN) {
        if (free === 0) this.refusals.descriptors(0, limit);
        return;
      }
      const [address, { socket }] = oldest;
      this.#connections.delete(address);
      socket.destroy();
      this.refusals.descriptors(1, limit);
    }
  }

  async listen({ host, port }: HostPort): Promise<void> {
    this.#server.listen({ host, port, exclusive: true });
    await once(this.#server, 'listening').catch((error: Error) => {
      throw explained(error, 'http');
    });
    this.address = { host, port: (this.#server.address() as AddressInfo).port };
  }

  /** The workers serve: all pages are available from now on. */
  show(shown: Shown): void {
    this.#shown = shown;
    const address = formatHostPort(this.address);
    // Other machines can only use TLS, if this node has certificates.
    const url = `${this.parts.certificates && !isLoopback(this.address.host) ? 'https' : 'http'}://${address}`;
    this.parts.log.info({ event: 'listening', transport: 'http', address }, `HTTP on ${url}`);
  }

  /** Answers the requests in flight, and closes all connections. */
  async close(): Promise<void> {
    this.#spareBeat.close();
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const { socket, isAsking } of this.#connections.values()) if (!isAsking) socket.destroy();
    const killing = setTimeout(() => {
      for (const { socket } of this.#connections.values()) socket.destroy();
    }, CLOSE_MS_MAX);
    await closed;
    clearTimeout(killing);
    await this.#shown?.cache.close();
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
      if (response.headersSent || request.socket.destroyed) {
        response.destroy();
      } else if (error instanceof HttpError) {
        // The unread rest of a refused body would be taken for the next request.
        if (!request.complete) response.setHeader('connection', 'close');
        respondJson(response, error.status, { error: error.message, ...(error.code && { code: error.code }) });
      } else {
        this.parts.log.error({ event: 'http-failed', method: request.method, err: error }, 'HTTP request failed');
        respondJson(response, 500, { error: 'internal error' });
      }
    }
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const target = request.url ?? '/';
    const path = target.split('?', 1)[0] ?? '/';
    const query = new URLSearchParams(target.slice(path.length));
    const caller = PROBES.includes(path) ? NOBODY : await this.parts.gate.admit(request, response, this.refusals);
    const page = this.#pages[path];
    if (page !== undefined) {
      if (request.method === 'GET' || request.method === 'HEAD') return page(response, caller);
      response.setHeader('allow', 'GET, HEAD');
      throw new HttpError(405, `${request.method} is not offered at ${target}`);
    }
    const { node, cache } = this.#started;
    const call = { request, response, caller, path, query };
    return path.startsWith(CACHE_PATH) ? cache.serve(call) : obey(call, node);
  }

  /** @throws HttpError while the node starts */
  get #started(): Shown {
    if (this.#shown === undefined) throw new HttpError(503, 'the node is starting');
    return this.#shown;
  }

  readonly #pages: Pages = {
    // This answer proves that the event loop runs.
    '/livez': (response) => respond(response, 200, 'text/plain; charset=utf-8', 'ok\n'),
    '/readyz': (response) => this.#showHealth(response),
    '/metrics': async (response) => {
      const { node } = this.#started;
      // prom-client is loaded at the first scrape, because its memory and its timer would cost every node.
      this.#metrics ??= import('../telemetry/metrics.js').then(({ Metrics }) => new Metrics(() => node.figures()));
      const metrics = await this.#metrics;
      respond(response, 200, metrics.contentType, await metrics.text());
    },
    '/v1/topology': (response) => respondJson(response, 200, withoutRows(this.#started.node.topology)),
    '/v1/rebalance': (response) => respondJson(response, 200, this.#started.node.rebalance),
    '/v1/regions': (response) => respondJson(response, 200, this.#started.node.regions),
    '/v1/cluster': async (response, { roles }) => {
      const view = await this.#view();
      respondJson(response, 200, { ...view, happened: this.parts.timeline.latest, roles });
    },
    '/v1/history': async (response) => respondJson(response, 200, await this.#history()),
    '/v1/load': async (response) => respondJson(response, 200, { load: await this.#shares() }),
    '/v1/slots': async (response) => respondJson(response, 200, await this.#slots()),
    '/v1/traffic': async (response, caller) => {
      respondJson(response, 200, trafficFor(caller, await this.#traffic()));
    },
    ...readDashboard(),
  };

  #showHealth(response: ServerResponse): void {
    const { reasons, warnings } = this.parts.health.report;
    const isReady = reasons.length === 0;
    respondJson(response, isReady ? 200 : 503, {
      ready: isReady,
      reasons: reasons.map(({ text }) => text),
      ...(warnings.length > 0 && { warnings: warnings.map(({ text }) => text) }),
    });
  }
}

/** Identifies a connection. A TLS socket has the same address as the socket below it. */
const addressOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;
