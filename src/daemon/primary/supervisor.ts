/**
 * Keeps a node's workers alive. It replaces dead workers, with growing pauses if they keep dying, and kills workers
 * that hang. A dead worker's index in the memory is reaped before another worker takes it.
 *
 * A worker hangs when its heartbeat stands still: a number in the shared memory that its data plane raises at least
 * twice a second. The kernel still accepts connections for such a worker, and nobody responds to them. Clients are
 * better off without it. A worker that is only short of processor time gets longer (worker-clock.ts).
 *
 * The first worker binds the ports before the others start, so that port 0 is chosen once, by the kernel.
 */

import cluster, { type Worker } from 'node:cluster';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import {
  type ClusterReport,
  type NodeLoad,
  type OperatorCommand,
  type QuotaCommand,
  type RegionCommand,
  Silence,
  type StopCommand,
  type TopologyView,
} from '../../cluster/index.js';
import { backoffMs, reasonOf } from '../../protocol/index.js';
import type { HealthReport } from '../../status/health.js';
import { History } from '../../status/history.js';
import type { Pressure } from '../../status/overload.js';
import type { Traffic } from '../../status/reports.js';
import type { NativeArena } from '../../store/index.js';
import { Beat } from '../../system/clock.js';
import { processUse } from '../../system/processes.js';
import type { UsageReport } from '../../usage/report.js';
import type { Config } from '../config/config.js';
import { type Ports, withPorts } from '../config/ports.js';
import type {
  Asker,
  FromWorker,
  OperatorOutcome,
  OperatorResponse,
  ToWorker,
  WorkerBoot,
  WorkerNews,
  WorkerReport,
} from '../ipc/messages.js';
import { DRAIN_MS_MAX } from '../ipc/messages.js';
import type { Logger } from '../log/log.js';
import { SlotLoadMeter } from '../telemetry/slot-load.js';
import { addTraffic, NO_TRAFFIC } from '../telemetry/traffic.js';
import { UsageQuestions } from './usage-questions.js';
import { WorkerClock } from './worker-clock.js';

const LOOK_MS = 500;
/** Stretches the limits on a worker's silence. Under an emulator, a healthy worker is ten times slower or more. */
const WATCHDOG_SCALE = Math.max(1, Number(process.env.HENGE_WATCHDOG_SCALE) || 1);
/**
 * How long a worker's heartbeat may stand still. The longest pause of a healthy worker that we measured is 2 s: four
 * nodes on two cores, all installing a new epoch under load. A kill costs the worker's connections and half a second of
 * CPU for its successor, which a slow machine can least afford.
 */
const SILENT_MS_MAX = 5_000 * WATCHDOG_SCALE;
/** The limit for a worker that holds a lock. It is lower, because all other workers of the node wait for it. */
const LOCKED_SILENT_MS_MAX = 2_000 * WATCHDOG_SCALE;
/** How long a worker's JavaScript may be silent. Clients do not notice, but replicas are not kept in sync. */
const MUTE_MS_MAX = 10_000 * WATCHDOG_SCALE;
/** A worker that lived longer than this had started well. */
const SETTLED_MS = 5_000;
const BACKOFF_FIRST_MS = 100;
const BACKOFF_MS_MAX = 5_000;
/** The time to load the code and attach to the memory. */
const START_MS_MAX = 10_000 * WATCHDOG_SCALE;

type OperateMessage = Extract<FromWorker, { kind: 'operate' }>;

interface WorkerState {
  worker: Worker | undefined;
  startedAtMs: number;
  clock: WorkerClock;
  /** It was overdue at the last look. Only then is its use of the processor read. */
  isSuspect: boolean;
  silence: Silence;
  /** The silence of its JavaScript, which reports every two seconds. */
  muteness: Silence;
  reports: number;
  /** Deaths in a row soon after the start. */
  failures: number;
  isReady: boolean;
  report: WorkerReport;
  traffic: Traffic;
  pressure: Pressure | undefined;
  /** The topology at its last report. */
  topology: TopologyView;
  restart: NodeJS.Timeout | undefined;
  /** The version of the shared prefixes that it uses. Infinity: it has yet to get its `boot`, with the newest. */
  sharingCounter: number;
}

/** The counts that are 0 when a worker is dead. The others only grow. */
const NOTHING_OPEN = {
  open: 0,
  clients: 0,
  redisClients: 0,
  forwarders: 0,
  watchers: 0,
  subscribers: 0,
  movableSubscribers: 0,
  sinks: 0,
  unsentBytes: 0,
};
const NO_TOTALS = {
  accepted: 0,
  refused: 0,
  timedOut: 0,
  redisCommands: 0,
  redisRedirects: 0,
  forwarded: 0,
  forwardsInDoubt: 0,
  redisDegradedReads: 0,
  redisWritesRepeated: 0,
  redisWritesUncertain: 0,
  redisWritesDropped: 0,
  published: 0,
  delivered: 0,
  messageGaps: 0,
  tooFewCopies: 0,
  ungranted: 0,
  slowedWrites: 0,
};
const NO_REFUSALS = { outOfDescriptors: 0, certificatesRefused: 0 };
const NO_REPORT: WorkerReport = { ...NOTHING_OPEN, ...NO_TOTALS, ...NO_REFUSALS, cpuSeconds: 0 };
const VACANT = {
  worker: undefined,
  isReady: false,
  report: NO_REPORT,
  traffic: NO_TRAFFIC,
  pressure: undefined,
  sharingCounter: Infinity,
};

export interface SupervisorParts {
  readonly arena: NativeArena;
  readonly boot: WorkerBoot;
  readonly log: Logger;
  /** The set of running workers has changed. */
  readonly onWorkers: () => void;
  /** A report on the node's replicas, from the worker that does the background work. */
  readonly onReport: (report: ClusterReport) => void;
  readonly onLoss: (loss: Extract<FromWorker, { kind: 'writes-lost' }>) => void;
  /** A worker learned of a newer topology from another node. */
  readonly onTopology: (topology: TopologyView) => void;
  /** An operator's command came to a worker. Rejects with a sentence when it cannot be done. */
  readonly operate: (
    command: OperatorCommand | QuotaCommand | RegionCommand | StopCommand,
    by: Asker,
  ) => Promise<OperatorResponse>;
}

export class Supervisor {
  readonly #states: WorkerState[];
  readonly #hungBeat: Beat;
  readonly #history: History;
  readonly #load: SlotLoadMeter;
  readonly #usage = new UsageQuestions();
  #boot: WorkerBoot;
  /** False: the death of a worker makes start() fail. */
  #isStarted = false;
  #isDraining = false;
  #hasWarnedOfIo = false;
  restarts = 0;
  /** The counts of dead workers. */
  #past: WorkerReport = NO_REPORT;

  constructor(private readonly parts: SupervisorParts) {
    const { boot } = parts;
    this.#boot = boot;
    this.#history = new History(() => parts.arena.stats());
    this.#load = new SlotLoadMeter(boot.self.number);
    this.#states = Array.from({ length: boot.config.workers }, () => ({
      ...VACANT,
      topology: boot.topology,
      startedAtMs: 0,
      clock: new WorkerClock(),
      isSuspect: false,
      silence: new Silence(),
      muteness: new Silence(),
      reports: 0,
      failures: 0,
      restart: undefined,
    }));
    // For the Unix socket only: the primary process binds it, and all workers accept from it.
    cluster.schedulingPolicy = cluster.SCHED_NONE;
    cluster.setupPrimary({ exec: fileURLToPath(new URL('../worker/worker.js', import.meta.url)), args: [] });
    this.#hungBeat = new Beat(LOOK_MS, () => this.#killHung());
  }

  /** Starts all workers; resolves to their ports once they all serve. @throws Error if one cannot start */
  async start(): Promise<Ports> {
    const [first, ...others] = this.#states;
    if (first === undefined) throw new RangeError('a node needs a worker');
    const ports = await this.#startFirstTime(first);
    this.#boot = { ...this.#boot, config: withPorts(this.#boot.config, ports) };
    await Promise.all(others.map((state) => this.#startFirstTime(state)));
    this.#isStarted = true;
    for (const state of this.#states) if (state.worker === undefined) this.#fork(state);
    return ports;
  }

  get readyWorkers(): number {
    return this.#states.filter(({ isReady }) => isReady).length;
  }

  /** The oldest version of the shared prefixes that a worker uses. */
  get sharingCounter(): number {
    return Math.min(this.#boot.topology.sharing?.counter ?? 0, ...this.#states.map((state) => state.sharingCounter));
  }

  get pids(): readonly number[] {
    return this.#states.flatMap(({ worker }) => worker?.process.pid ?? []);
  }

  get load(): NodeLoad {
    return this.#load.read(performance.now(), this.#boot.topology.epoch);
  }

  get pressures(): readonly Pressure[] {
    return this.#states.flatMap(({ pressure }) => pressure ?? []);
  }

  /** Sums over all workers; totals include dead ones. */
  report(): WorkerReport {
    return [this.#past, ...this.#states.map(({ report }) => report)].reduce(addReports);
  }

  /** Resolves to undefined if no worker responds. */
  usage(within: readonly string[]): Promise<UsageReport | undefined> {
    const ready = this.#states.flatMap(({ worker, isReady }) => (isReady && worker ? [worker] : []));
    return this.#usage.ask(this.#isDraining ? [] : ready, within);
  }

  /** Tells running workers, and later ones, what has changed. */
  tell(news: WorkerNews): void {
    this.#boot = { ...this.#boot, ...news };
    this.#tellAll({ kind: 'news', ...news });
  }

  setLogLevel(logLevel: Config['logLevel']): void {
    this.tell({ config: { ...this.#boot.config, logLevel } });
  }

  tellHealth(health: HealthReport): void {
    if (!isDeepStrictEqual(health, this.#boot.health)) this.tell({ health });
  }

  /** Resolves to whether every worker ended by itself, in time. */
  async drain(): Promise<boolean> {
    this.#isDraining = true;
    this.#hungBeat.close();
    this.#history.close();
    for (const { restart } of this.#states) clearTimeout(restart);
    const workers = this.#states.flatMap(({ worker }) => worker ?? []);
    const ended = workers.map((worker) => new Promise<number | null>((resolve) => worker.once('exit', resolve)));
    this.#tellAll({ kind: 'drain' });
    const killing = setTimeout(() => {
      for (const worker of workers) worker.process.kill('SIGKILL');
    }, this.#boot.config.farewell + DRAIN_MS_MAX);
    const statuses = await Promise.all(ended);
    clearTimeout(killing);
    return statuses.every((status) => status === 0);
  }

  #tellAll(message: ToWorker, except?: Worker): void {
    for (const { worker } of this.#states) if (worker !== except && worker?.isConnected()) worker.send(message);
  }

  #startFirstTime(state: WorkerState): Promise<Ports> {
    return new Promise((resolve, reject) => {
      const worker = this.#fork(state);
      let reason = `no word for ${START_MS_MAX} ms`;
      worker.on('message', (message: FromWorker) => {
        if (message.kind === 'failed') reason = message.message;
        if (message.kind === 'ready') resolve(message.ports);
      });
      worker.once('exit', (status, signal) =>
        reject(new Error(`a worker did not start: ${reason} (${signal ?? `exit status ${status}`})`)),
      );
    });
  }

  #warnOfFallback(io: string): void {
    if (this.#boot.config.io !== 'io_uring' || io === 'io_uring' || this.#hasWarnedOfIo) return;
    this.#hasWarnedOfIo = true;
    const why = "the kernel is too old or forbids it, as a container's default seccomp profile does";
    this.parts.log.warn({ event: 'setting', io }, `--io io_uring is not available, so the node uses ${io}: ${why}`);
  }

  #fork(state: WorkerState): Worker {
    const worker = cluster.fork();
    state.worker = worker;
    state.startedAtMs = performance.now();
    state.clock = new WorkerClock();
    state.silence = new Silence();
    state.muteness = new Silence();
    worker.on('message', (message: FromWorker) => {
      if (message.kind === 'awake') {
        state.sharingCounter = this.#boot.topology.sharing?.counter ?? 0;
        // Messages before this one may have found no listener.
        worker.send((this.#isDraining ? { kind: 'drain' } : { kind: 'boot', boot: this.#boot }) satisfies ToWorker);
      } else if (message.kind === 'ready') {
        state.isReady = true;
        state.muteness = new Silence();
        const { io } = message;
        this.parts.log.info({ event: 'worker-ready', workerPid: worker.process.pid, io }, 'worker ready');
        this.#warnOfFallback(io);
      } else if (message.kind === 'report') {
        state.report = message;
        state.traffic = message.traffic;
        state.pressure = message.pressure;
        this.#load.add(message.sample, [state.topology, this.#boot.topology], performance.now());
        state.topology = this.#boot.topology;
        state.reports++;
      } else if (message.kind === 'cluster') {
        this.#history.leads(message.ledSlots ?? 0);
        this.parts.onReport(message);
      } else if (message.kind === 'writes-lost') {
        this.parts.onLoss(message);
      } else if (message.kind === 'sharing') {
        state.sharingCounter = message.counter;
      } else if (message.kind === 'topology') {
        this.parts.onTopology(message.topology);
      } else if (message.kind === 'usage') {
        this.#usage.onResponse(message.id, message.report);
      } else if (message.kind === 'operate') {
        void this.#operate(worker, message);
      } else if (message.kind === 'handed-over' || message.kind === 'wake-steward') {
        this.#tellAll(message, worker);
      }
    });
    worker.on('error', (error) => {
      // A worker that has just ended cannot take a message. Its exit is reported anyway.
      const level = (error as NodeJS.ErrnoException).code === 'EPIPE' ? 'debug' : 'error';
      this.parts.log[level]({ event: 'worker-error', err: error }, 'worker channel failed');
      // Node reports no exit of a process that it could not start, for example for want of file descriptors.
      if (worker.process.pid === undefined) worker.process.emit('exit', 1, null);
    });
    worker.once('exit', (status, signal) => this.#onExit(state, worker, signal ?? `exit status ${status}`));
    this.parts.onWorkers();
    return worker;
  }

  async #operate(worker: Worker, { id, command, by }: OperateMessage): Promise<void> {
    const outcome = await this.#respond(command, by).then(
      (status): OperatorOutcome => ({ status }),
      (error: unknown): OperatorOutcome => ({ refusal: reasonOf(error) }),
    );
    if (worker.isConnected()) worker.send({ kind: 'operated', id, outcome } satisfies ToWorker);
  }

  async #respond(command: OperateMessage['command'], by: Asker): Promise<OperatorResponse> {
    if (command.kind === 'load') return this.load;
    if (command.kind === 'traffic') return addTraffic(this.#states.map(({ traffic }) => traffic));
    if (command.kind === 'history') return this.#history.past(command.withPresent === true);
    return this.parts.operate(command, by);
  }

  #onExit(state: WorkerState, worker: Worker, how: string): void {
    const { pid } = worker.process;
    // Before anything else: until then the worker's locks stand, and its index could be taken with them.
    if (pid !== undefined) this.parts.arena.reap(pid);
    this.#past = addReports(this.#past, { ...state.report, ...NOTHING_OPEN });
    Object.assign(state, VACANT);
    this.parts.onWorkers();
    if (this.#isDraining || !this.#isStarted) return;

    const hasSettled = performance.now() - state.startedAtMs > SETTLED_MS;
    state.failures = hasSettled ? 0 : state.failures + 1;
    const delayMs =
      state.failures <= 1 ? 0 : backoffMs(state.failures - 2, { firstMs: BACKOFF_FIRST_MS, msMax: BACKOFF_MS_MAX });
    this.restarts++;
    this.parts.log.error({ event: 'worker-died', workerPid: pid, how, delayMs }, 'worker died, starting another');
    state.restart = setTimeout(() => this.#fork(state), delayMs);
  }

  #killHung(): void {
    const pulses = new Map(this.parts.arena.pulses().map((pulse) => [pulse.pid, pulse]));
    for (const state of this.#states) {
      if (state.worker === undefined) continue;
      const workerPid = state.worker.process.pid ?? 0;
      const pulse = pulses.get(workerPid);
      const use = state.isSuspect ? processUse(workerPid) : undefined;
      const nowMs = state.clock.read(performance.now(), use, !state.isReady);
      const silentMs = state.silence.look(state.isReady ? (pulse?.beat ?? 0) : 0, nowMs);
      const muteMs = state.muteness.look(state.reports, nowMs);
      state.isSuspect = silentMs > 0 || muteMs > MUTE_MS_MAX / 4;
      const holdsLock = pulse?.holdsLock === true;
      const silentMsMax = holdsLock ? LOCKED_SILENT_MS_MAX : state.isReady ? SILENT_MS_MAX : START_MS_MAX;
      const isMute = muteMs >= MUTE_MS_MAX && state.isReady;
      if (silentMs < silentMsMax && !isMute) continue;
      const who = isMute ? "the worker's JavaScript" : 'the worker';
      const seconds = Math.round((isMute ? MUTE_MS_MAX : silentMs) / 1_000);
      const what = state.isReady ? `${who} has not moved for ${seconds} s` : 'the worker does not start';
      this.parts.log.error(
        { event: 'worker-hung', workerPid, silentMs, holdsLock },
        `${what}: killing it, starting another`,
      );
      state.worker.process.kill('SIGKILL');
      state.silence = new Silence();
      state.muteness = new Silence();
    }
  }
}

function addReports(a: WorkerReport, b: WorkerReport): WorkerReport {
  const names = Object.keys(NO_REPORT) as (keyof WorkerReport)[];
  return Object.fromEntries(names.map((name) => [name, a[name] + b[name]])) as Record<keyof WorkerReport, number>;
}
