/**
 * The primary process of a node: the control plane, and no data.
 *
 * This file puts the parts together, starts them in order, passes each new topology on, and ends them in order. The
 * process has no data socket, so no request waits when it is slow or dies. Other nodes see it alive only when its
 * workers serve.
 */

import type { Henge } from '../../client/index.js';
import {
  AliveRecord,
  aliveKey,
  type ChangeWarning,
  type CommandResponse,
  ControlPlane,
  countLed,
  haveSameLeaders,
  installationOf,
  logForfeit,
  membersMaxFor,
  type OperatorCommand,
  type RebalanceStatus,
  type TopologyView,
  valueFeatureOf,
} from '../../cluster/index.js';
import { formatHostPort, parseHostPort } from '../../formats/addresses.js';
import { droppedLines } from '../../formats/wording.js';
import { RESPONSE_MS_MAX } from '../../status/ask-members.js';
import { type LostNode, lostAfter, recentlyLost } from '../../status/lost-nodes.js';
import { saturationOf } from '../../status/overload.js';
import type { RegionsStatus } from '../../status/regions.js';
import type { MemberChange } from '../../status/shrinking.js';
import { StallWatch } from '../../status/stall.js';
import { Beat, monotonicMs } from '../../system/clock.js';
import { until } from '../../system/until.js';
import { VERSION } from '../../system/version.js';
import { allocateRest, awaitJoin } from '../arena/allocation.js';
import { pidRecordOf } from '../arena/pid-file.js';
import { ownCredentials } from '../auth/authenticator.js';
import { Certificates } from '../auth/certificates.js';
import { type Config, suspectAfterMsOf } from '../config/config.js';
import { announce, clusterPortAddressOf, type Ports, withPorts } from '../config/ports.js';
import { ledValueBytesMaxOf } from '../config/value-limit.js';
import { readLoads, readMemories } from '../http/figures.js';
import type { NodeState } from '../http/node-state.js';
import { HttpPort } from '../http/port.js';
import type { Asker } from '../ipc/messages.js';
import { OwnClient, renewOwn } from '../ipc/own-client.js';
import { logClusterEvent } from '../log/cluster-events.js';
import type { Logger } from '../log/log.js';
import { logEpoch } from '../log/member-events.js';
import { RefusedCommandsLog } from '../log/refused-commands.js';
import { SlownessLog } from '../log/slowness.js';
import type { Timeline } from '../log/timeline.js';
import { daemonControlEnv } from '../membership/control-env.js';
import { forgetFormerMembers } from '../membership/demotion.js';
import { Leaving } from '../membership/drain.js';
import { featuresOf } from '../membership/feature-gate.js';
import { awaitMoves, awaitRedirects, rest } from '../membership/graceful-stop.js';
import { HeldValues } from '../membership/held-values.js';
import { IndexLossWatch, lossesIn } from '../membership/index-losses.js';
import { Balancer } from '../membership/leader-balancer.js';
import { LossRecorder } from '../membership/loss-recorder.js';
import { changeMember, restoreFields, whereaboutsOf } from '../membership/member-record.js';
import type { Prober } from '../membership/probe.js';
import { Quotas } from '../membership/quotas.js';
import { RenewalCheck } from '../membership/renewal-check.js';
import { RestartCheck } from '../membership/restart-check.js';
import { WatchRenewal } from '../membership/watch-renewal.js';
import { NODE_REGIONS_ENV } from '../regions/node-env.js';
import { Regions } from '../regions/regions.js';
import { RegistryHealthCheck } from '../registry/health-check.js';
import { boundedRetry } from '../registry/retry.js';
import { WRITE_CHECK_LOOK_MS, WriteCheck } from '../registry/write-check.js';
import type { Metrics } from '../telemetry/metrics.js';
import { Commands } from './commands.js';
import { Gates } from './gates.js';
import { Health, hasPeers } from './health-monitor.js';
import { OverloadMonitor } from './overload-monitor.js';
import { type OwnFacts, Readings } from './readings.js';
import { type DaemonParts, type Face, openParts } from './startup.js';
import { Supervisor } from './supervisor.js';

const ALIVE_POLL_MS = 5;
const REFUSALS_LOOK_MS = 1_000;

export class Daemon implements NodeState {
  readonly #prober: Prober;
  readonly #renewalCheck: RenewalCheck | undefined;
  readonly #restartCheck: RestartCheck;
  readonly #plane: ControlPlane;
  readonly #supervisor: Supervisor;
  readonly #leaving: Leaving;
  readonly #balancer: Balancer;
  readonly #regions: Regions;
  readonly #losses: LossRecorder;
  readonly #indexLosses: IndexLossWatch;
  readonly #quotas: Quotas;
  readonly #writeCheck: WriteCheck;
  readonly #registryCheck: RegistryHealthCheck;
  readonly #commands: Commands;
  readonly #gates: Gates;
  readonly #readings: Readings;
  readonly #heldValues: HeldValues;
  readonly #stalls = new StallWatch();
  #overloads: OverloadMonitor | undefined;
  #registryBeat: Beat | undefined;
  #refusalsBeat: Beat | undefined;
  #slotsLed: number;
  #ports: Ports = { port: 0 };
  #client: OwnClient | undefined;
  /** The topology that was logged last. */
  #adopted: TopologyView;
  #lostNodes: readonly LostNode[] = [];
  #hasStarted = false;
  #isStopping = false;
  /** The registry's news goes on until the lease has ended, and must not reach the arena any more. */
  #isArenaClosed = false;
  #draining: Promise<void> | undefined;
  #orphansEnded: Promise<void> | undefined;
  #onEnd: () => void = () => {};
  /** Resolves when the cluster no longer lists this process, or memory is missing: the daemon must start again. */
  readonly misplaced = new Promise<void>((resolve) => {
    this.#onEnd = resolve;
  });

  private constructor(private readonly parts: DaemonParts) {
    const { config, log, registry, membership, arena } = parts;
    const { self, secret, previousSecrets, topology } = membership;
    const { health, certificates } = parts.face;
    this.#prober = { self, cluster: topology.value.cluster, secret, previousSecrets, certificates };
    const env = daemonControlEnv({
      registry,
      arena,
      log,
      prober: this.#prober,
      adopt: (view) => this.#adopt(view),
      misplaced: (why) => this.#onMisplaced(why),
      slowedWrites: () => this.#supervisor.report().slowedWrites,
      figures: () => ({
        ...arena.stats(),
        cpuSeconds: this.#supervisor.report().cpuSeconds,
        workers: config.workers,
        saturation: saturationOf(this.#supervisor.pressures),
      }),
      // The registry's folder, which has the pid file, may have been deleted together with the lease.
      leased: () => this.#writePidFile(),
    });
    this.#plane = new ControlPlane(
      env,
      {
        name: self.name,
        number: self.number,
        incarnation: arena.incarnation,
        version: VERSION,
        rf: membership.rf,
        rfMax: arena.rfMax,
        membersMax: membersMaxFor(arena.linksMax, config.workers),
        features: [...featuresOf(config), valueFeatureOf(ledValueBytesMaxOf(config, arena))],
        isFencing: config.onPartition === 'fence',
        ttlMs: config.leaseTtl,
        suspectAfterMs: suspectAfterMsOf(config),
        graceMs: config.grace,
        rejoinWindowMs: config.rejoinWindow,
        demotesSlowNodes: config.demoteSlowNodes,
      },
      topology,
    );
    this.#adopted = this.topology;
    this.#slotsLed = countLed(this.topology, self.number);
    this.#losses = new LossRecorder({ self, registry, plane: this.#plane, log });
    this.#indexLosses = new IndexLossWatch(arena, self.number);
    this.#heldValues = new HeldValues(arena, config.maxValue);
    const memories = () => readMemories(this);
    this.#quotas = new Quotas({ name: self.name, file: config.quotaFile, registry, plane: this.#plane, log, memories });
    this.#writeCheck = new WriteCheck(registry);
    this.#registryCheck = new RegistryHealthCheck(registry, () => this.#plane.member.hasLease || this.#plane.isCutOff);
    this.#leaving = new Leaving(registry, self, log, () => this.topology);
    const measures = { ownLoad: () => this.#supervisor.load, loads: () => readLoads(this) };
    this.#balancer = new Balancer({ plane: this.#plane, registry, log, ...measures });
    this.#regions = new Regions({
      env: NODE_REGIONS_ENV,
      ...{ config, registry, log, plane: this.#plane, secrets: [secret, ...previousSecrets] },
      client: () => (this.#hasStarted ? this.client() : undefined),
      limitLag: (lagLimits) => this.#supervisor.tell({ lagLimits }),
      workersCounter: () => this.#supervisor.sharingCounter,
    });
    certificates?.follow(() => this.#supervisor.tell({ pems: certificates.read() }));
    if (certificates) certificates.hasPeers = () => hasPeers(this.#plane, self.name);
    this.#renewalCheck = certificates && new RenewalCheck(certificates, this.#prober);
    this.#restartCheck = new RestartCheck({ config, registry, certificates, running: [secret, ...previousSecrets] });
    this.#gates = new Gates({
      ...{ config, arena, others: () => this.#others, records: () => this.#plane.records.memberRecords },
      onBarred: (databases) => this.#losses.recordIndexes(lossesIn(databases, 'old-node')),
      tellWorkers: (lacking) => this.#supervisor.tell({ lacking }),
    });
    this.#commands = new Commands({
      ...{ node: this, plane: this.#plane, registry, log, prober: this.#prober, balancer: this.#balancer },
      ...{ losses: this.#losses, quotas: this.#quotas, regions: this.#regions },
      checks: { writes: this.#writeCheck, restart: this.#restartCheck },
      showHealth: () => this.#supervisor.tellHealth(health.report),
    });
    const watchRenewal = new WatchRenewal(registry);
    this.#supervisor = new Supervisor({
      arena,
      log,
      boot: {
        config: withPorts(config, parts.orphans?.ports),
        self,
        cluster: topology.value.cluster,
        arenaPath: arena.path,
        lossSpool: parts.pidFile.lossSpool,
        startedAtMs: monotonicMs(),
        health: health.report,
        topology: this.topology,
        secret,
        previousSecrets,
        certificateFiles: certificates?.files,
        pems: certificates?.read(),
      },
      onWorkers: () => this.#writePidFile(),
      onReport: (report) => {
        watchRenewal.onReport(report);
        this.#plane.onReport(report);
      },
      onLoss: (loss) => this.#losses.record({ ...loss, doubtful: Uint8Array.from(loss.doubtful) }),
      onTopology: (view) => this.#plane.onPeerView(view),
      operate: this.#commands.run,
    });
    this.#readings = new Readings({
      ...parts,
      ...{ node: this, plane: this.#plane, supervisor: this.#supervisor, balancer: this.#balancer },
      ownFacts: () => this.#ownFacts(),
    });
  }

  /**
   * Starts a node; resolves when it serves. Once the node has taken its name, `stop` no longer ends the start: others
   * may count on the node, so it must start and then stop in good order.
   * @throws ConfigError, an error of the system, or the reason of `stop`
   */
  static async start(config: Config, { log, timeline, stop }: Surroundings): Promise<Daemon> {
    const certificates = Certificates.of(config, log);
    const health = new Health(log);
    const http = new HttpPort({ config, health, log, certificates, timeline });
    await http.listen();
    try {
      return await Daemon.#start(config, { log, stop }, { health, http, certificates });
    } catch (error) {
      // Open timers and sockets would keep the process running.
      health.close();
      await http.close();
      throw error;
    }
  }

  static async #start(config: Config, { log, stop }: Omit<Surroundings, 'timeline'>, face: Face): Promise<Daemon> {
    const parts = await openParts(config, { log, stop }, face);
    const daemon = new Daemon(parts);
    daemon.#prepare(parts.isFounding);
    try {
      await daemon.#serve();
    } catch (error) {
      await daemon.#client?.close();
      // Workers outlive their daemon, and these must not.
      await daemon.#supervisor.drain();
      throw error;
    }
    void daemon.#allocateRest();
    return daemon;
  }

  /** Ends the node if its memory is missing. Otherwise the kernel would kill it, or another process, without a word. */
  async #allocateRest(): Promise<void> {
    const { arena, log } = this.parts;
    const isStopping = (): boolean => this.#isStopping || this.#draining !== undefined;
    await awaitJoin({
      isStopping,
      isJoining: () => this.#plane.self?.isJoining === true || !this.#plane.isMember,
      usedBytes: () => arena.stats().memoryUsed,
    });
    if (isStopping()) return;
    const shortage = await allocateRest(arena.path, isStopping).catch((error: unknown) => {
      log.debug({ event: 'allocation-skipped', err: error }, 'the rest of the memory is allocated as it is written');
    });
    if (!shortage || isStopping()) return;
    log.error({ event: 'memory-missing' }, `${shortage}; this node ends, and needs more room or a lower --memory`);
    this.#onEnd();
  }

  client(): Promise<Henge> | undefined {
    return this.#client?.get();
  }

  get name(): string {
    return this.parts.membership.self.name;
  }

  get ports(): Ports {
    return this.#ports;
  }

  get topology(): TopologyView {
    return this.#plane.view;
  }

  #ownFacts(): OwnFacts {
    return {
      isDraining: this.#isStopping || this.#draining !== undefined,
      slotsLed: this.#slotsLed,
      whyScriptsDiffer: this.#gates.whyScriptsDiffer,
      membersWithoutSets: this.#gates.membersWithoutSets,
      membersWithoutClusterPort: this.#gates.membersWithoutClusterPort,
      whyRegistryUnwritable: this.#writeCheck.whyUnwritable,
      registry: this.#registryCheck.health,
      lostNodes: recentlyLost(this.#lostNodes, Date.now()),
      losses: this.#losses.summary,
      files: this.#restartCheck.facts,
      quotas: this.#quotas.facts,
      overload: this.#overloads?.overload,
    };
  }

  metrics(): Promise<Metrics> {
    return this.#readings.metrics();
  }

  get regions(): RegionsStatus {
    return this.#regions.status;
  }

  get rebalance(): RebalanceStatus {
    return this.#stalls.correct(this.#plane.rebalance);
  }

  /** Resolves when the node was asked to leave and other nodes lead its slots. */
  get left(): Promise<void> {
    return this.#leaving.left;
  }

  operate(command: OperatorCommand, by: Asker): Promise<CommandResponse> {
    return this.#commands.operate(command, by);
  }

  warnOf(change: MemberChange): Promise<readonly ChangeWarning[]> {
    return this.#commands.warnOf(change);
  }

  readCertificates(): void {
    this.parts.face.certificates?.renew();
  }

  setLogLevel(level: Config['logLevel']): void {
    this.parts.log.level = level;
    this.#supervisor.setLogLevel(level);
    this.parts.log.info({ event: 'log-level', to: level }, `log level is ${level}`);
  }

  /**
   * Hands this node's work to others before it stops: all its data with `--drain-on-stop`, otherwise only the
   * leadership of its slots. Resolves at once when no other node is there, and when `signal` aborts the waiting.
   */
  async prepareToStop(signal: AbortSignal): Promise<void> {
    this.#isStopping = true;
    if (this.parts.config.drainOnStop) await this.#leave(signal);
    else if (this.topology.rf > 1) await rest(this.#plane, this.parts.log, signal, this.parts.config.farewell);
    await this.awaitClients(signal);
  }

  async awaitClients(signal?: AbortSignal): Promise<void> {
    if (this.parts.config.redisCluster !== undefined) await awaitRedirects(this.#plane, signal);
    const isOver = (): boolean => signal?.aborted === true || this.#supervisor.report().movableSubscribers === 0;
    return awaitMoves(this.#plane, isOver, this.parts.config.farewell);
  }

  async #leave(signal: AbortSignal): Promise<void> {
    if (this.#plane.hasOthers) await this.warnOf({ member: this.parts.config.name });
    await this.#leaving.beforeStop(signal);
    if (this.#plane.isMember) return;
    const { rebalance } = this;
    for (const text of droppedLines(rebalance))
      this.parts.log.warn({ event: 'drain-dropped', items: rebalance.droppedItems }, text);
  }

  /** Stops accepting, lets connections end, and closes the memory in order. Then the process may exit with 0. */
  drain(): Promise<void> {
    this.#draining ??= this.#drain();
    return this.#draining;
  }

  /** Installs the epoch in the memory, unless orphaned workers use it: they install epochs themselves. */
  #prepare(isFounding: boolean): void {
    const { arena, orphans } = this.parts;
    const { onPartition } = this.parts.config;
    // The control plane lifts this fence when the node has its lease, and moves it whenever the lease is renewed.
    arena.setFence(onPartition === 'fence' ? 1 : 0);
    if (orphans !== undefined) return;
    // After a clean close the node leads its slots again; after a kill it first has to ask the replicas. In both cases
    // its replicas of other nodes' slots must be declared in sync again.
    if (arena.origin !== 'new') arena.resume(arena.origin === 'warm');
    const installed = arena.install(installationOf(this.topology, isFounding));
    logForfeit(installed, { log: (event, details) => logClusterEvent(this.parts.log, event, details) });
  }

  async #serve(): Promise<void> {
    const { config, log, registry, arena, orphans, face, membership } = this.parts;
    face.health.starting('starting the workers');
    const slowness = new SlownessLog(config.name, log);
    face.health.tellTo((report) => {
      this.#supervisor.tellHealth(report);
      if (report.peers !== undefined) slowness.look(report.peers);
    });
    const retry = boundedRetry(log, face.health);
    const prefixes = ['config', 'members/', 'rebalance', 'leadership', 'regions', 'losses', 'quotas'];
    this.#plane.load((await retry(() => Promise.all(prefixes.map((prefix) => registry.list(prefix))))).flat());
    // The workers serve before the watch begins.
    const alive = await retry(() => registry.list('alive/'));
    this.#gates.look(alive.flatMap(({ value }) => AliveRecord.safeParse(value).data ?? []));
    this.#losses.noticeStart(this.topology, arena);
    await orphans?.drain(arena, config.workers);
    this.#ports = await this.#supervisor.start();
    this.#writePidFile();
    const addresses = announce(withPorts(config, this.#ports), log);
    const own = {
      seed: addresses.data,
      name: `http of ${config.name}`,
      pems: face.certificates && { ...face.certificates.read() },
      needsCertificate: config.tlsClientAuth,
      credentials: ownCredentials(membership.secret),
      isForwarded: config.users !== undefined && membership.previousSecrets.length > 0,
    };
    face.certificates?.follow(() => renewOwn(own, face.certificates?.read()));
    this.#client = new OwnClient(own, { deadlineMs: RESPONSE_MS_MAX });
    face.http.show(this, own);
    face.health.starting('waiting for the registry to show this node as alive');
    await retry(() => this.#tellWhereabouts());
    registry.watch('', (record) => {
      if (this.#isArenaClosed) return;
      this.#plane.onRecord(record);
      this.#quotas.onRecord(record);
      this.#gates.look([...this.#plane.alive.values()]);
      // The coordinator is about to judge a newcomer.
      if (record.key.startsWith('alive/') && this.#adopted.members.every(({ name }) => aliveKey(name) !== record.key))
        this.#lookAtValues();
    });
    this.#lookAtValues();
    await this.#showAlive();
    this.#hasStarted = true;
    this.#regions.begin(own);
    // This may take long, because the orphans' clients may stand still.
    this.#orphansEnded = Promise.resolve(orphans?.drain(arena)).then(() =>
      this.#losses.recordSpooled(this.parts.pidFile.lossSpool, membership.topology.value.cluster),
    );
    void this.#restartCheck.look();
    void this.#registryCheck.look();
    face.health.started(() => this.#readings.facts);
    this.#overloads = new OverloadMonitor(this.#supervisor, this.#plane, log);
    const refusals = new RefusedCommandsLog(arena, log);
    this.#refusalsBeat = new Beat(REFUSALS_LOOK_MS, () => {
      refusals.look(performance.now());
      this.#stalls.look(this.#adopted, this.#plane.alive.values(), performance.now());
      this.#lookAtValues();
    });
    this.#registryBeat = new Beat(WRITE_CHECK_LOOK_MS, () => {
      void this.#writeCheck.look(this.#plane.member.hasLease);
      void this.#registryCheck.look();
      void this.#losses.flush();
      this.#restoreFields();
      void this.#restartCheck.look();
      void this.#quotas.followFile();
      void this.#renewalCheck?.look(
        [...this.#plane.records.memberRecords.values()].filter(({ name }) => this.#plane.alive.has(name)),
      );
      if (this.#plane.isCoordinator) this.#forgetFormerMembers();
    });
    const [slots, { workers }, http] = [this.#slotsLed, config, formatHostPort(face.http.address)];
    log.info(
      { event: 'ready', ...addresses, http, slots, workers, epoch: this.topology.epoch },
      `node ${config.name} serves ${slots} slots, workers: ${workers}`,
    );
  }

  /** Writes into the registry where this node can be reached. */
  async #tellWhereabouts(): Promise<void> {
    const { config, registry, face, membership } = this.parts;
    const { self } = membership;
    const whereabouts = whereaboutsOf(config, { ...this.#ports, http: face.http.address.port });
    const hosts = [whereabouts.address, whereabouts.redisCluster ?? ''].flatMap((at) => parseHostPort(at)?.host ?? []);
    if (face.certificates) face.certificates.advertisedHosts = hosts;
    const record = await changeMember(registry, self, (found) => ({ ...found, ...self, ...whereabouts }));
    // If the registry is lost before the watch has read this record, the control plane restores it.
    if (record !== undefined) this.#plane.onRecord(record);
  }

  /** Shows the node as alive to the others. From here on it may coordinate. */
  async #showAlive(): Promise<void> {
    this.#plane.start();
    const isListed = until(() => this.#plane.member.isListed, ALIVE_POLL_MS, Number.POSITIVE_INFINITY);
    await Promise.race([isListed, this.misplaced]);
    // The control plane has a lease of its own, under which it has taken over the node's name.
    await this.parts.lease.close();
  }

  #adopt(view: TopologyView): void {
    if (this.#isArenaClosed) return;
    logEpoch(this.parts.log, this.#adopted, view);
    this.#losses.noticeSuccession(this.#adopted, view);
    this.#lostNodes = lostAfter(this.#lostNodes, { before: this.#adopted, after: view }, Date.now());
    const before = this.#adopted;
    this.#adopted = view;
    this.#takeLosses();
    this.#gates.look([...this.#plane.alive.values()]);
    this.#supervisor.tell({ topology: view });
    // After the workers have the view, since a failover waits for them.
    if (!haveSameLeaders(before, view)) this.#slotsLed = countLed(view, this.parts.membership.self.number);
    this.#regions.look();
    void this.#leaving.consider(view);
    this.#forgetFormerMembers();
  }

  #forgetFormerMembers(): void {
    const { registry, log } = this.parts;
    forgetFormerMembers({ plane: this.#plane, registry }).catch((error: unknown) => {
      log.debug({ event: 'demotion-kept', err: error }, "a former member's demotion stays until the next try");
    });
  }

  #restoreFields(): void {
    const { registry, config, log } = this.parts;
    const known = this.#plane.records.memberRecords.get(config.name);
    const redisCluster = clusterPortAddressOf(config, this.#ports.redisClusterPort);
    restoreFields(registry, known, { features: featuresOf(config), redisCluster }).catch((error: unknown) => {
      log.debug({ event: 'registry-failed', err: error }, "the member's record lacks its features until the next try");
    });
  }

  get #others(): TopologyView['members'] {
    return this.#adopted.members.filter(({ name }) => name !== this.parts.config.name);
  }

  #lookAtValues(): void {
    this.#plane.member.setValues(this.#heldValues.look(this.#plane.alive.values(), performance.now()));
    this.#takeLosses();
  }

  /** Records the losses that native code has noted. */
  #takeLosses(): void {
    const { arena } = this.parts;
    this.#losses.noticeOversized(this.#adopted, arena.takeOversizedSlots());
    this.#losses.recordIndexes(this.#indexLosses.take(this.#adopted));
  }

  #onMisplaced(why: string): void {
    this.parts.arena.setFence(1);
    this.parts.log.error({ event: 'misplaced', why }, `${why}: this node ends, and joins when it is started again`);
    this.#onEnd();
  }

  async #drain(): Promise<void> {
    const { arena, pidFile, registry, face } = this.parts;
    this.#leaving.close();
    this.#balancer.close();
    this.#refusalsBeat?.close();
    this.#overloads?.close();
    this.#registryBeat?.close();
    face.certificates?.close();
    this.parts.log.info({ event: 'draining' }, 'draining');
    await this.#regions.close();
    await this.#client?.close();
    face.health.close();
    await face.http.close();
    const isOrderly = await this.#supervisor.drain();
    if (!isOrderly) this.parts.log.warn({ event: 'drain-forced' }, 'a worker did not end by itself');
    await this.#orphansEnded;
    this.#takeLosses();
    await this.#losses.close(pidFile.lossSpool, this.parts.membership.topology.value.cluster);
    // Killed workers have been reaped by now, so the memory is in order.
    arena.close(true);
    this.#isArenaClosed = true;
    pidFile.remove();
    // The lease ends last, so that a node that still responds is not taken for dead.
    await new Promise<void>((resolve) => this.#plane.close(resolve));
    registry.close();
    this.parts.log.info({ event: 'stopped' }, 'stopped');
  }

  /** Writes the pid file for the next daemon, in case this process dies and its workers live on. */
  #writePidFile(): void {
    if (this.#ports.port === 0 || this.#draining !== undefined) return;
    const { config, arena, pidFile, membership } = this.parts;
    const { incarnation } = arena;
    const { cluster } = membership.topology.value;
    try {
      pidFile.write(pidRecordOf(config, { cluster, incarnation, ...this.#ports, workers: this.#supervisor.pids }));
    } catch (error) {
      // The disk may be full. The file matters only if this process dies alone.
      this.parts.log.warn({ event: 'footprint-failed', err: error }, `${pidFile.path} cannot be written`);
    }
  }
}

export interface Surroundings {
  readonly log: Logger;
  readonly timeline: Timeline;
  /** Aborted when the node is told to stop while it starts. */
  readonly stop: AbortSignal;
}
