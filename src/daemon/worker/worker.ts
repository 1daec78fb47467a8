/**
 * A worker process of node:cluster. It attaches to the node's store, and native code serves its socket. JavaScript
 * responds to control frames (data-plane.ts) and keeps replicas in sync (cluster/worker/).
 *
 * The primary process sends the worker everything that it needs (messages.ts); the worker never asks the registry. It
 * ignores signals, because Ctrl-C reaches all processes and the primary process ends them in the right order.
 *
 * When the primary process dies, the worker becomes an *orphan*. It goes on serving, and learns new epochs from other
 * nodes. It ends on SIGUSR2 (sent by the next daemon) or SIGTERM, or after ten minutes without a daemon.
 */
import cluster from 'node:cluster';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { DROP_DELAY_MS, type NodeRole, SlotSets, type TopologyMember, WorkerCore } from '../../cluster/index.js';
import { Role, reasonOf } from '../../protocol/index.js';
import { ORPHANED } from '../../status/health.js';
import {
  type CertificatePems,
  loadAddon,
  type NativeCertificates,
  type NativeWorker,
  SIBLING,
  SlotFlag,
} from '../../store/index.js';
import { Beat, monotonicMs } from '../../system/clock.js';
import { surviveClosedTerminal } from '../../system/closed-terminal.js';
import { Authenticator } from '../auth/authenticator.js';
import { TlsFailure } from '../auth/peer-dial.js';
import { servesRedis } from '../config/config.js';
import type { Ports } from '../config/ports.js';
import { limitExit } from '../ipc/exit-limit.js';
import { spoolLoss } from '../ipc/loss-spool.js';
import type { FromWorker, LackingMembers, ToWorker, WorkerBoot } from '../ipc/messages.js';
import { logClusterEvent } from '../log/cluster-events.js';
import { createLog } from '../log/log.js';
import { Refusals } from '../log/refused-connections.js';
import { dialNode } from '../membership/dial.js';
import { PressureMeter } from '../telemetry/pressure.js';
import { Control } from './control.js';
import { DataPlane } from './data-plane.js';
import { Inspector } from './inspection/inspector.js';
import { OperatorEndpoint } from './operator-endpoint.js';
import { readOwnUsage } from './own-usage.js';
import { RedisPort } from './redis-port.js';

/** Connections that may wait to be accepted: enough for a burst of reconnecting clients. */
const BACKLOG = 1_024;
/** Often enough for metrics. Ten seconds without a report mean that the JavaScript of the worker hangs. */
const REPORT_MS = 2_000;

/** After so long without a daemon, nobody is expected to restart the node. */
const ORPHAN_MS_MAX = 10 * 60_000;

const log = createLog({ worker: cluster.worker?.id, pid: process.pid }, 'info');
// The primary process may have ended a moment ago. The worker must survive that.
const tell = (message: FromWorker): void => {
  if (process.connected) process.send?.(message, undefined, undefined, () => undefined);
};

process.on('SIGINT', () => {});
process.on('SIGTERM', () => {});
process.on('SIGHUP', () => {});
process.on('uncaughtException', fail);
process.on('unhandledRejection', fail);

surviveClosedTerminal();
limitExit();
process.on('message', begin);
tell({ kind: 'awake' });

function begin(message: ToWorker): void {
  if (message.kind === 'drain') process.exit(0);
  // `boot` includes the content of all earlier messages.
  if (message.kind !== 'boot') return;
  process.off('message', begin);
  const { config } = message.boot;
  log.setBindings({ node: config.name });
  log.level = config.logLevel;
  new NodeWorker(message.boot).serve().catch(fail);
}

/** The parts of this process: its core, its connections, and its channel to the primary process. */
class NodeWorker {
  readonly #addon = loadAddon();
  readonly #native: NativeWorker;
  readonly #core: WorkerCore;
  readonly #control: Control;
  readonly #plane: DataPlane;
  readonly #redis: RedisPort;
  readonly #inspector: Inspector;
  readonly #operators: OperatorEndpoint;
  readonly #certificates: NativeCertificates | undefined;
  readonly #refusals = new Refusals(log);
  readonly #pressure: PressureMeter;
  #isDraining = false;

  constructor(private readonly boot: WorkerBoot) {
    const { config, self, secret, certificateFiles, pems } = boot;
    const arena = this.#addon.attach(boot.arenaPath);
    this.#native = arena.worker();
    this.#pressure = new PressureMeter(this.#native);
    if (config.scripts !== false) this.#native.enableScripts(config.scriptTimeout);
    const inspector = new Inspector({ native: this.#native, arena, startedAtMs: boot.startedAtMs });
    this.#operators = new OperatorEndpoint(tell, () => SlotSets.read(this.#native).led, inspector);
    this.#inspector = inspector;
    this.#certificates = certificateFiles && pems && this.#addon.certificates(certificateFiles, pems);
    this.#core = new WorkerCore({
      self: { ...self, incarnation: arena.incarnation },
      onPartition: config.onPartition,
      throttlesWrites: config.throttleWrites,
      rebalanceBytesPerSecond: config.rebalanceRate,
      native: this.#native,
      dropDelayMs: DROP_DELAY_MS,
      arena,
      monoMs: monotonicMs,
      random: () => randomBytes(4).readUInt32LE() / 2 ** 32,
      later: (delayMs, run) => void (delayMs === 0 ? setImmediate(run) : setTimeout(run, delayMs)),
      dial: (member, role) => void this.#dial(member, role),
      dialSibling: (workerIndex) => {
        const connection = this.#native.dialSibling(workerIndex);
        this.#core.feeds.dialed(SIBLING + workerIndex, connection < 0 ? undefined : connection);
      },
      report: (report) => tell({ kind: 'cluster', ...report }),
      handedOver: (frame) => {
        this.#native.publishSlots(frame);
        if (config.workers > 1) tell({ kind: 'handed-over', frame: frame.toString('base64') });
      },
      wakeMaintenanceWorker: () => tell({ kind: 'wake-steward' }),
      entered: () => {
        this.#control.feed.publish();
        this.#redis.adopt(this.#core.topology);
      },
      learned: (topology) => tell({ kind: 'topology', topology }),
      log: (event, details) => {
        logClusterEvent(log, event, details);
        if (event === 'writes-lost') this.#tellLoss(details);
      },
    });
    const users =
      config.users === undefined ? undefined : new Authenticator(config.users, secret, log, boot.previousSecrets);
    this.#control = new Control(boot, arena, this.#native, this.#core, users);
    this.#control.onRefusedCertificate = (connection, reason) =>
      this.#refusals.certificate(this.#native.address(connection), reason);
    this.#redis = new RedisPort(boot, this.#native, users);
    this.#plane = new DataPlane({
      native: this.#native,
      control: this.#control,
      operators: this.#operators,
      cluster: this.#core,
      forwarder: this.#core.forwarder,
      redis: this.#redis,
      io: config.io,
      clientsMax: config.maxConnections,
      idleTimeoutMs: config.idleTimeout,
      keepsIdleRedis: config.keepsIdleRedis,
      farewellMs: config.farewell,
      isAbsent: (number) => this.#core.isAbsent(number),
      certificates: this.#certificates,
    });
    if (users !== undefined) users.onChanged = () => this.#plane.dismissRevoked(users);
  }

  /** Adds its message listener before its first `await`, so that it misses no message after `boot`. */
  async serve(): Promise<void> {
    process.on('message', (message: ToWorker) => this.#take(message));
    process.on('SIGUSR2', this.#drain);
    process.on('disconnect', () => this.#operators.close());
    cluster.worker?.on('disconnect', () => this.#loseDaemon());
    this.#core.adopt(this.boot.topology);
    this.#core.shared.limitLag(this.boot.lagLimits ?? []);
    this.#gateScripts(this.boot.lacking);
    this.#core.begin();
    const ports = { ...this.#listenForRedis(), port: await this.#listen() };
    new Beat(REPORT_MS, () => this.#report());
    tell({ kind: 'ready', ports, io: this.#plane.io });
    log.debug({ event: 'worker-serving' }, 'worker serves');
  }

  /** The slots are still in doubt when their loss is logged. */
  #tellLoss({ epoch, slots, nodeNumbers }: Readonly<Record<string, unknown>>): void {
    const doubtful = [...SlotSets.read(this.#native).ledWith(SlotFlag.POSSIBLE_LOSS)];
    const loss = { epoch: Number(epoch), slots: Number(slots), doubtful, nodeNumbers: nodeNumbers as number[] };
    tell({ kind: 'writes-lost', ...loss });
    if (process.connected || this.boot.lossSpool === undefined) return;
    try {
      spoolLoss(this.boot.lossSpool, { ...loss, cluster: this.boot.cluster });
    } catch (error) {
      log.warn({ event: 'loss-unrecorded', err: error }, 'the loss cannot be kept for the next primary process');
    }
  }

  #report(): void {
    this.#control.look();
    this.#refusals.take(this.#native.takeRefusals(), this.#addon.descriptors(1).limit);
    const sockets = this.#native.takeSockets();
    const { traffic, sample } = this.#plane.traffic.read(sockets);
    const pressure = this.#pressure.read(sockets, sample);
    tell({ kind: 'report', ...this.#plane.report(), ...this.#refusals.counts, traffic, sample, pressure });
  }

  /** Resolves to the TCP port. */
  async #listen(): Promise<number> {
    const { listen, unix } = this.boot.config;
    const { descriptor, port } = this.#addon.listenTcp(listen.host, listen.port, BACKLOG);
    this.#native.listen(descriptor);
    // A path can be bound only once. The primary process binds it, and all workers accept from it.
    if (unix !== undefined) {
      const server = this.#plane.server().listen({ path: unix });
      await once(server, 'listening');
      server.on('error', (error) => log.warn({ event: 'accept-failed', err: error }, 'a connection was not accepted'));
    }
    return port;
  }

  #listenForRedis(): Omit<Ports, 'port'> {
    const { config } = this.boot;
    if (!servesRedis(config)) return {};
    const [plain, cluster] = [config.redis, config.redisCluster].map(
      (address) => address && this.#addon.listenTcp(address.host, address.port, BACKLOG),
    );
    this.#core.startForwarding();
    this.#redis.listen({ plain, cluster }, this.#core.topology);
    return { redisPort: plain?.port, redisClusterPort: cluster?.port };
  }

  #take(message: ToWorker): void {
    if (message.kind === 'news') {
      const { topology, health, config, lagLimits, lacking, pems } = message;
      if (pems !== undefined) this.#renewCertificates(pems);
      if (lacking !== undefined) this.#gateScripts(lacking);
      if (topology !== undefined) this.#core.adopt(topology);
      if (topology?.sharing !== undefined) tell({ kind: 'sharing', counter: this.#core.shared.counter });
      if (lagLimits !== undefined) this.#core.shared.limitLag(lagLimits);
      if (health !== undefined) this.#control.health = health;
      if (config !== undefined) log.level = config.logLevel;
    } else if (message.kind === 'operated') this.#operators.operated(message.id, message.outcome);
    else if (message.kind === 'handed-over') this.#native.publishSlots(Buffer.from(message.frame, 'base64'));
    else if (message.kind === 'wake-steward') this.#core.onResponses();
    else if (message.kind === 'usage') void this.#tellUsage(message.id, message.within);
    else if (message.kind === 'drain') this.#drain();
  }

  #gateScripts(lacking: LackingMembers | undefined): void {
    const isForAll = this.boot.config.scripts === true || lacking?.hasScriptsForAll === true;
    this.#native.gateScripts(Buffer.from(lacking?.scripts[0] ?? ''), isForAll);
  }

  async #tellUsage(id: number, within: readonly string[]): Promise<void> {
    try {
      const topology = this.#core.topology ?? this.boot.topology;
      tell({ kind: 'usage', id, report: await readOwnUsage(this.#inspector, within, topology) });
    } catch (error) {
      log.warn({ event: 'usage-failed', err: error }, 'the metrics lack the groups of keys');
      tell({ kind: 'usage', id });
    }
  }

  async #dial({ address, number }: Pick<TopologyMember, 'address' | 'number'>, role: NodeRole): Promise<void> {
    const { self, cluster, secret, previousSecrets } = this.boot;
    try {
      const own = { self, cluster, secret, previousSecrets, certificates: this.#certificates };
      const peer = await dialNode({ address, number, role, ...own });
      const connection = this.#plane.adopt(peer.socket, true, peer.stream);
      if (connection === undefined) throw new Error('it closed the connection');
      if (role === Role.FORWARDER) this.#core.forwardingDialed(number, connection, peer.features);
      else if (role === Role.FEED) this.#core.feeds.dialed(number, connection);
      else this.#core.dialed(number, connection);
    } catch (error) {
      const { cause } = error as Error;
      if (cause instanceof TlsFailure) this.#refusals.handshake(address, cause.reason);
      if (role === Role.FORWARDER) this.#core.forwardingFailed(number, (error as Error).message);
      else if (role === Role.FEED) this.#core.feeds.dialed(number, undefined);
      else this.#core.dialFailed(number, (error as Error).message);
    }
  }

  #renewCertificates(pems: CertificatePems): void {
    try {
      this.#certificates?.read(pems);
    } catch (error) {
      // The primary process could load them, so this one is out of memory or descriptors.
      log.error(
        { event: 'certificates-refused', err: error },
        'the new certificates cannot be used: the old ones stay in use',
      );
    }
  }

  /** The primary process is gone. The worker goes on without it, unless the node's start has failed. */
  #loseDaemon(): void {
    const hasStarted = this.#control.health.reasons.every(({ code }) => code !== 'starting');
    this.#control.health = ORPHANED;
    if (!hasStarted) return;
    // Keeps node:cluster from ending this process.
    if (cluster.worker !== undefined) cluster.worker.exitedAfterDisconnect = true;
    log.warn({ event: 'orphaned' }, 'the primary process is gone, serving on');
    process.on('SIGTERM', this.#drain);
    process.on('SIGINT', this.#drain);
    setTimeout(this.#drain, ORPHAN_MS_MAX);
  }

  readonly #drain = (): void => {
    if (this.#isDraining) return;
    this.#isDraining = true;
    void this.#plane.drain().then(() => process.exit(0), fail);
  };
}

/** Ends the worker after an unexpected error. Another one takes its place and uses the same memory. */
function fail(error: unknown): void {
  log.fatal({ event: 'worker-failed', err: error }, 'worker ends');
  tell({ kind: 'failed', message: reasonOf(error) });
  // Gives the message time to leave the process.
  setTimeout(() => process.exit(1), 50);
}
