/** The client as users see it: a connection to a cluster, and all of its keys. Its parts are put together here. */

import { EventEmitter } from 'node:events';
import { Opcode, type ResponseFrame } from '../protocol/index.js';
import { unescapeBraces, withAppKey } from './base/braces.js';
import { type CallOptions, deadlineOf } from './base/call-options.js';
import { afterReading } from './base/clock.js';
import { deprecate } from './base/deprecation.js';
import { closedError, type HengeError } from './base/errors.js';
import type { Key } from './base/key.js';
import { appNow } from './base/moment.js';
import { eventLoop, performance, setTimeout } from './base/timers.js';
import { type Draft, rawDraft } from './calls/request.js';
import { type Carrier, type ChannelCounts, Channels } from './channels/channels.js';
import { Listener } from './channels/listener.js';
import { Publisher } from './channels/publisher.js';
import type { Topics } from './channels/topics.js';
import type { StoredClasses } from './codec/classes.js';
import { Compressor } from './compression/compressor.js';
import { withVariables } from './environment.js';
import { Keyspace } from './keyspace/keyspace.js';
import type { Parts } from './keyspace/operations.js';
import { LargeValues } from './large/large-values.js';
import type { LoadEvents } from './loading/flight.js';
import { Flights } from './loading/flights.js';
import { type LockCounts, Locks } from './locks/locks.js';
import { Near, type NearCounts } from './near/near.js';
import { type ClientSettings, type ConnectOptions, lacksCluster, optionsOf, settingsOf } from './options.js';
import { KeyQueues } from './order/key-queues.js';
import { ReadCounts } from './reading/counts.js';
import { ValueResolver } from './reading/value-resolver.js';
import type { Cluster } from './requests/cluster.js';
import { Requests } from './requests/requests.js';
import { RoutedCluster } from './requests/routed-cluster.js';
import { checkHealth, type Health } from './routing/health-check.js';
import { hasOneCopy } from './routing/quorum.js';
import { RequestRouter, type RouterEvents } from './routing/request-router.js';
import type { Topology } from './routing/routes.js';
import { outerScopesOf } from './tags/nesting.js';
import { Tags } from './tags/tags.js';
import { publishLoad } from './telemetry/loads.js';
import { type CallCounts, CallMeter, type NamespaceCounts } from './telemetry/metrics.js';
import { warnOfUndeleted } from './writing/exit-wait.js';
import { type DeleteCounts, LateDeletes } from './writing/late-deletes.js';
import { RefreshDebts } from './writing/refresh-debts.js';
import { Writes } from './writing/writes.js';

/** Events that a client emits. There is no 'error' event: errors reject the calls they belong to. */
export interface HengeEvents {
  /** A newer topology is in use. */
  topology: [topology: Topology];
  /** The cluster was restored from a backup, or the client has moved to another one at its seeds. Epochs begin anew. */
  replaced: [topology: Topology];
  /** A node is connected, for the first time or again. */
  up: [address: string];
  /** A node's connection was lost, or could not be made. The client keeps trying until it is closed. */
  down: [address: string, error: HengeError];
  /** A node is out of reach, and this seed forwards to it. `cause`: why the last direct attempt failed, if it has. */
  forwarding: [nodeName: string, seed: string, cause: HengeError | undefined];
  /** A node that a seed forwarded to is reached directly again. */
  direct: [nodeName: string];
  /** Number of reads that replicas served because the leader could not, since the last such event. */
  degraded: [count: number];
  /** getOrSet returned a loaded value that the cache did not store: it was too large, or no node was reachable. */
  unstored: [key: Key, error: HengeError];
  /** A loader of getOrSet failed, and callers got a stale value instead of this error. Once for each load. */
  refreshFailed: [key: Key, error: unknown];
  /** Is never emitted: an invalidation that has succeeded is as safe as any other write. */
  unconfirmed: [tags: readonly string[], error: HengeError];
  /** Deletes or overwrites of these keys have failed, and the client has given up. Old values may stay. */
  undeleted: [keys: readonly Key[], error: HengeError];
}

const EVENTS: Readonly<Record<keyof HengeEvents, true>> = {
  topology: true,
  replaced: true,
  up: true,
  down: true,
  forwarding: true,
  direct: true,
  degraded: true,
  unstored: true,
  refreshFailed: true,
  unconfirmed: true,
  undeleted: true,
};

/** Counts and latencies of a client. */
export interface HengeMetrics {
  /** Loaded values that the cache did not store: see the event `unstored`. */
  readonly unstored: number;
  /** Loads that failed behind a stale value: see the event `refreshFailed`. */
  readonly refreshFailed: number;
  /** Reads that the near cache served (hits), and those that went to a node (misses). */
  readonly near: NearCounts;
  /** Locks that are held and waited for, and how others have ended. */
  readonly locks: LockCounts;
  /** Open subscriptions to channels, and the messages and gaps that subscriptions have got. */
  readonly channels: ChannelCounts;
  /** Deletes that failed writes owe: those that the client has yet to deliver, and how others have ended. */
  readonly lateDeletes: DeleteCounts;
  /** Nodes that the client is connected to. */
  readonly connections: number;
  /** Calls that have ended since metrics() was first called. */
  readonly calls: readonly CallCounts[];
  /** Outcomes of reads and durations of loaders since then, by namespace. */
  readonly namespaces: readonly NamespaceCounts[];
}

/** close() waits at most this long for calls in flight. */
const CLOSE_MS_MAX = 1_000;
const CLOSE_STEP_MS = 5;

type Emit = <E extends keyof HengeEvents>(event: E, ...values: HengeEvents[E]) => void;
type RouterMaker = (settings: ClientSettings, events: RouterEvents) => RequestRouter;
type CarrierMaker = (router: RequestRouter, topics: Topics) => Carrier;

function connectedRouter(settings: ClientSettings, events: RouterEvents): RequestRouter {
  const startedAt = performance.now();
  return new RequestRouter(settings, events, () => Math.floor(performance.now() - startedAt), Math.random);
}

/** From the ground up: each part gets only parts that were made before it. */
function assemble(
  settings: ClientSettings,
  makeRouter: RouterMaker,
  { emit, loaderEnded }: { emit: Emit } & Pick<LoadEvents, 'loaderEnded'>,
  makeCarrier?: CarrierMaker,
): Parts {
  const { compression, unsentBytesMax, classes } = settings;
  const appKey = (key: Key): Key => (settings.hashTags ? key : (unescapeBraces(key) ?? key));
  const appError = <E>(error: E): E => (settings.hashTags ? error : withAppKey(error));
  const look = (error?: HengeError): void => eventLoop.nextTick(() => channels.look(error));
  const router = makeRouter(settings, {
    topology: (topology) => {
      emit('topology', topology);
      look();
    },
    replaced: (topology) => {
      tags.loadStamps.forget();
      locks.clusterReplaced();
      emit('replaced', topology);
    },
    up: (address) => {
      emit('up', address);
      look();
    },
    down: (address, error) => {
      locks.copiesLost((key) => hasOneCopy(router.topology) && router.addressOf(key) === address);
      emit('down', address, error);
      look(error);
    },
    forwarding: (...values) => emit('forwarding', ...values),
    direct: (nodeName) => emit('direct', nodeName),
    degraded: (count) => emit('degraded', count),
  });
  const cluster: Cluster = new RoutedCluster(router, () => requests);
  const large = new LargeValues(cluster, settings.large);
  const compressor = compression && new Compressor(compression, unsentBytesMax);
  const near = settings.near && new Near(settings.near, appNow, classes, (key) => queues.isBeingWritten(key));
  if (near !== undefined) cluster.watch(near);
  const tags = new Tags(cluster, near);
  const counts = new ReadCounts(cluster, router.random);
  const resolver = new ValueResolver(cluster, tags, large, classes, counts);
  const writes = new Writes({ router, large, resolver });
  const forget = (key: Key): void => {
    near?.forget(key);
    flights.forget(key);
  };
  const lateDeletes = new LateDeletes({ router, forget }, settings.lateDeletes, (keys, error) =>
    emit('undeleted', keys.map(appKey), appError(error)),
  );
  const queues: KeyQueues = new KeyQueues(router, compressor, writes, unsentBytesMax, lateDeletes);
  const locks = new Locks(cluster, settings, router);
  const network = { router, settings, random: router.random };
  makeCarrier ??= (_, topics) => ({ publisher: new Publisher(network), listener: new Listener(network, topics) });
  const channels: Channels = new Channels(router, settings, (topics) => makeCarrier(router, topics));
  const parts = {
    settings,
    channels,
    router,
    random: router.random,
    cluster,
    large,
    queues,
    near,
    tags,
    resolver,
    counts,
    locks,
    lateDeletes,
  };
  const flights = new Flights(parts, new RefreshDebts(queues), {
    unstored: (key, error) => emit('unstored', appKey(key), appError(error)),
    refreshFailed: (key, error) => emit('refreshFailed', appKey(key), appError(error)),
    loaderEnded,
  });
  const requests = new Requests(parts, flights, '');
  return { ...parts, flights };
}

/** A client of one cluster. Use one for each process. */
export class Henge extends Keyspace implements AsyncDisposable {
  readonly #parts: Parts;
  readonly #settings: ClientSettings;
  readonly #events: EventEmitter<HengeEvents>;
  readonly #counts: { unstored: number; refreshFailed: number };
  /** Events that wait for the end of connect(), before which nobody can listen. */
  #heldEvents: (() => void)[] | undefined;
  #meter: CallMeter | undefined;
  #closing: Promise<void> | undefined;

  /**
   * A client that connects in the background, and can be used at once: calls wait for the first connection, within
   * their deadlines.
   * @throws HengeError INVALID_ARGUMENT
   */
  constructor(options?: ConnectOptions);
  /** The same with a URL: 'henge://user:password@a:7411,b:7411', or 'henges://...' for TLS. */
  constructor(url: string | undefined, options?: ConnectOptions);
  /** @internal For `henge/testing`, which passes a request router without a network. */
  constructor(options: ConnectOptions, makeRouter: RouterMaker, makeCarrier?: CarrierMaker);
  constructor(first?: string | ConnectOptions, second?: ConnectOptions | RouterMaker, makeCarrier?: CarrierMaker) {
    const [more, makeRouter] = typeof second === 'function' ? [undefined, second] : [second, connectedRouter];
    const settings = settingsOf(optionsOf(first, more));
    const events = new EventEmitter<HengeEvents>();
    const counts = { unstored: 0, refreshFailed: 0 };
    const emit: Emit = (event, ...values) => {
      if (event === 'unstored') counts.unstored++;
      if (event === 'refreshFailed') counts.refreshFailed++;
      if (event === 'undeleted' && events.listenerCount(event) === 0) warnOfUndeleted(values[1] as HengeError);
      // Listeners run in a later tick: an exception in one of them must not interrupt the client.
      const tell = (): void => void (events as EventEmitter).emit(event, ...values);
      eventLoop.nextTick(() => (this.#heldEvents === undefined ? tell() : this.#heldEvents.push(tell)));
    };
    const loaderEnded: LoadEvents['loaderEnded'] = (scope, run) => publishLoad(this, scope, run);
    const parts = assemble(settings, makeRouter, { emit, loaderEnded }, makeCarrier);
    super(parts, '');
    this.#parts = parts;
    this.#settings = settings;
    this.#events = events;
    this.#counts = counts;
    parts.router.begin();
  }

  /**
   * Makes a client and waits until one of the seeds has responded, and the other nodes that respond are connected.
   * Without a URL or seeds, it reads HENGE_URL, then HENGE_SEEDS, and the variables for a user and TLS.
   * @throws HengeError INVALID_ARGUMENT; UNREACHABLE when no seed responds within `connectDeadlineMs`; UNSUPPORTED
   * when the seeds are older than 0.7.0
   */
  static connect(options?: ConnectOptions): Promise<Henge>;
  static connect(url: string | undefined, options?: ConnectOptions): Promise<Henge>;
  static async connect(first?: string | ConnectOptions, more?: ConnectOptions): Promise<Henge> {
    const options = optionsOf(first, more);
    const henge = new Henge(lacksCluster(options) ? withVariables(options) : options);
    try {
      await henge.#connect();
    } catch (error) {
      henge.#parts.router.close();
      throw error;
    }
    return henge;
  }

  async #connect(): Promise<void> {
    const { router } = this.#parts;
    const { connectDeadlineMs } = this.#settings;
    const deadlineAt = router.now + connectDeadlineMs;
    await router.known(connectDeadlineMs);
    const held: (() => void)[] = [];
    this.#heldEvents = held;
    await router.connected(deadlineAt - router.now);
    eventLoop.nextTick(() => {
      this.#heldEvents = undefined;
      for (const tell of held) tell();
    });
  }

  /** @internal For `henge import`, which stores bytes with encodings of its own choice. */
  static routerOf(henge: Henge): RequestRouter {
    return henge.#parts.router;
  }

  /** @internal For `henge bench`: the keys behind `prefix`, whose tags have no markers in the namespaces around it. */
  static apart(henge: Henge, prefix: string): Keyspace {
    for (const outer of outerScopesOf(prefix)) henge.#parts.tags.clock.refused.add(outer, Number.POSITIVE_INFINITY);
    return henge.behind(prefix);
  }

  /**
   * Adds to the option `classes`, or replaces the classes of the same names. A client that outlives a hot reload needs
   * this, because the reload makes new classes.
   * @throws HengeError INVALID_ARGUMENT
   */
  registerClasses(classes: StoredClasses): this {
    this.#settings.classes.register(classes);
    return this;
  }

  /** @internal For a node's HTTP server, which reads values as they are stored, and for the relay. */
  static partsOf(henge: Henge): Parts {
    return henge.#parts;
  }

  /** This client's counters. Calls are measured from the first use of this method on. */
  metrics(): HengeMetrics {
    this.#meter ??= new CallMeter(this);
    // A meter that stays makes all clients of the process trace their calls.
    if (this.#closing !== undefined) this.#meter.stop();
    const near = { hits: 0, misses: 0, ...this.#parts.near?.counts };
    const { router, locks, channels, lateDeletes } = this.#parts;
    return {
      ...this.#counts,
      near,
      locks: locks.counts,
      channels: channels.counts,
      lateDeletes: lateDeletes.counts,
      connections: router.connections,
      calls: this.#meter.calls,
      namespaces: this.#meter.namespaces,
    };
  }

  /** Adds a listener for one of `HengeEvents`. Warns of an event that never comes, such as 'error'. */
  on<E extends keyof HengeEvents>(event: E, listener: (...values: HengeEvents[E]) => void): this {
    if (!Object.hasOwn(EVENTS, event)) {
      const explain = () => `a client has no event '${event}'; it has ${Object.keys(EVENTS).join(', ')}`;
      deprecate('HENGE_UNKNOWN_EVENT', `event ${event}`, explain);
    }
    this.#events.on(event, listener as never);
    return this;
  }

  /** Removes a listener. */
  off<E extends keyof HengeEvents>(event: E, listener: (...values: HengeEvents[E]) => void): this {
    this.#events.off(event, listener as never);
    return this;
  }

  /** Asks a node for the cluster's members and epoch. */
  async topology(): Promise<Topology> {
    return this.#parts.router.fetchTopology();
  }

  /**
   * Milliseconds that the failover of a silent node takes, by the cluster's `--lease-ttl`. The defaults of locks, tags
   * and sessions follow it. At least 5,000, which is also its value until the client has connected.
   */
  get failoverMs(): number {
    return this.#parts.router.failoverMs;
  }

  /**
   * Checks whether calls can be served now: every slot has a leader that responds and accepts writes. An outage does
   * not reject the promise; the result describes it.
   * @throws HengeError INVALID_ARGUMENT
   */
  async health(options: Pick<CallOptions, 'deadlineMs'> = {}): Promise<Health> {
    const deadlineMs = deadlineOf(options, this.#settings.deadlineMs, { deadlineMs: true });
    const health = await checkHealth(this.#parts.router, deadlineMs, this.#settings.ackFlags);
    const { waiting } = this.#parts.lateDeletes.counts;
    return waiting === 0 ? health : { ...health, lateDeletes: waiting };
  }

  /** Asks a node for its statistics (docs/internals/protocol.md). */
  async stats(nodeName: string): Promise<Record<string, unknown>> {
    const draft = rawDraft(Opcode.STATS, this.#settings.deadlineMs);
    return (await this.#askNode(nodeName, draft)) as Record<string, unknown>;
  }

  /**
   * Sends an operator's command to a node, and resolves to the response (docs/internals/protocol.md). Not for
   * applications.
   */
  async operate(nodeName: string, command: object, deadlineMs: number): Promise<unknown> {
    return this.#askNode(nodeName, rawDraft(Opcode.OPERATE, deadlineMs, Buffer.from(JSON.stringify(command))));
  }

  /** Sends a request whose response is JSON. */
  async #askNode(nodeName: string, draft: Draft): Promise<unknown> {
    if (this.#parts.router.isClosing) throw closedError();
    const response = (await this.#parts.router.issueTo(nodeName, draft)) as ResponseFrame;
    return JSON.parse(response.value.toString());
  }

  /**
   * Releases locks and closes all connections. Open calls and late deletes get a second to finish; later calls fail
   * with CLOSED. Loaders in the background are aborted then. A callback of `withLock` that runs on keeps its lock until
   * it ends.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Closes the client at the end of an `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    const { router, queues, large, flights, tags, locks, channels, lateDeletes } = this.#parts;
    const openCalls = (): number =>
      router.awaited +
      queues.open +
      large.waiting +
      flights.count +
      tags.invalidations.count +
      lateDeletes.counts.waiting +
      locks.open +
      channels.carrier.publisher.awaited;
    router.isClosing = true;
    locks.close();
    lateDeletes.deliver();
    const endAt = performance.now() + CLOSE_MS_MAX;
    while (openCalls() > 0 && performance.now() < endAt) {
      await new Promise((resolve) => setTimeout(resolve, CLOSE_STEP_MS));
    }
    // Responses may have arrived while this process was blocked.
    if (openCalls() > 0) await new Promise<void>(afterReading);
    flights.close();
    tags.invalidations.close();
    lateDeletes.close();
    channels.close();
    router.watches.close();
    locks.afterCallbacks(() => router.close());
    this.#meter?.stop();
  }
}
