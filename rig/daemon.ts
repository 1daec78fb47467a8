/**
 * The processes of `henge serve`, over one start or several: their log, their readiness, and signals to them. Each
 * start has a process group of its own, because workers outlive a primary process that is killed alone. A subclass
 * says which command runs.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { signal } from '../src/system/processes.js';
import { cpuSecondsOf, descendants, hasPaused } from './process.js';

/** A daemon that does not serve after this time is taken for broken. */
const START_MS_MAX = 30_000;
const STOP_MS_MAX = 30_000;
const POLL_MS = 10;

/** Daemons that may have processes left. They are killed at the exit, before their folders are removed. */
const started = new Set<Daemon>();

process.prependOnceListener('exit', () => {
  for (const daemon of started) daemon.killAll();
});

export interface LogLine {
  readonly level: string;
  readonly event?: string;
  readonly msg: string;
  /** When this process read the line, by performance.now(). */
  readonly readAtMs: number;
  readonly [field: string]: unknown;
}

/** One start of a daemon. */
interface Run {
  readonly child: ChildProcess;
  readonly ended: Promise<number | string>;
  /** Resolves to true when the daemon serves, and to false when its primary process ends before that. */
  readonly serves: Promise<boolean>;
  /** Index of its first line in the log. */
  readonly logFrom: number;
}

export abstract class Daemon implements AsyncDisposable {
  /** The lines of all starts. */
  readonly log: LogLine[] = [];
  /** Process groups that may have processes left. Others are forgotten, since the system reuses their ids. */
  readonly #groups = new Set<number>();
  #run: Run | undefined;
  #readyLine: LogLine | undefined;

  /** The primary process of the latest start. */
  get child(): ChildProcess {
    return this.#latest.child;
  }

  get pid(): number {
    return this.child.pid ?? Number.NaN;
  }

  /** Resolves to the exit status of the primary process, or to the name of the signal that killed it. */
  get ended(): Promise<number | string> {
    return this.#latest.ended;
  }

  get isRunning(): boolean {
    return this.#run !== undefined && this.child.exitCode === null && this.child.signalCode === null;
  }

  /** Process ids of the workers that became ready since the latest start, oldest first. */
  get workerPids(): readonly number[] {
    const lines = this.log.slice(this.#latest.logFrom);
    return lines.filter(({ event }) => event === 'worker-ready').map(({ workerPid }) => Number(workerPid));
  }

  /** HOST:PORT of the data port, once the daemon is ready. */
  get address(): string {
    return String(this.#readyLine?.data);
  }

  /** The URL of the HTTP port. */
  get http(): string {
    return `http://${this.#readyLine?.http}`;
  }

  /** HOST:PORT of the Redis port, once a daemon with `--redis` is ready. */
  get redis(): string {
    return String(this.#readyLine?.redis);
  }

  /** The same of the cluster port, with `--redis-cluster`. */
  get redisCluster(): string {
    return String(this.#readyLine?.redisCluster);
  }

  get redisUrl(): string {
    return `redis://${this.redis}`;
  }

  /** Resolves when the daemon serves. */
  async ready(waitMs = START_MS_MAX): Promise<void> {
    const { serves, ended } = this.#latest;
    const outcome = await Promise.race([serves, sleep(waitMs, 'late', { ref: false })]);
    if (outcome === true) return;
    const failure = outcome ? `does not serve ${waitMs} ms after its start` : `ended with ${await ended}`;
    throw new Error(`the daemon ${failure}: ${JSON.stringify(this.log.at(-1))}`);
  }

  /** Waits for the first log line with this event, from the line `from` on. */
  async event(name: string, from = 0): Promise<LogLine> {
    return (await logged(this, ({ event }) => event === name, from)) as LogLine;
  }

  /** Stops the daemon with SIGTERM, as an operator does. Resolves like hasEnded(). */
  stop(): Promise<number | string> {
    this.signal('SIGTERM');
    return this.hasEnded();
  }

  /** Like `ended`, but resolves to a complaint if the daemon does not end in time. */
  hasEnded(): Promise<number | string> {
    return Promise.race([this.ended, sleep(STOP_MS_MAX, 'it still runs', { ref: false })]);
  }

  /** Sends SIGKILL to all processes, those of earlier starts too. */
  async kill(): Promise<void> {
    this.killAll();
    await this.#run?.ended;
  }

  /** Like kill(), without waiting for the end. */
  killAll(): void {
    for (const group of this.#groups) signal(-group, 'SIGKILL');
    this.#groups.clear();
    started.delete(this);
  }

  /** Kills the primary process only; its workers go on. */
  async killPrimary(): Promise<void> {
    this.signal('SIGKILL');
    await this.ended;
  }

  /** Pauses all processes until `signalAll('SIGCONT')`. Resolves when none of them runs. */
  async freeze(): Promise<void> {
    this.signalAll('SIGSTOP');
    await Promise.all([this.pid, ...this.workerPids].map(hasPaused));
  }

  /** Pauses and resumes all processes in turn until disposal, as the CPU quota of a crowded container does. */
  starve({ pauseMs, runMs }: { readonly pauseMs: number; readonly runMs: number }): Disposable {
    let timer: NodeJS.Timeout;
    const turn = (isPause: boolean): void => {
      this.signalAll(isPause ? 'SIGSTOP' : 'SIGCONT');
      timer = setTimeout(turn, isPause ? pauseMs : runMs, !isPause).unref();
    };
    turn(true);
    return {
      [Symbol.dispose]: () => {
        clearTimeout(timer);
        this.signalAll('SIGCONT');
      },
    };
  }

  /** Sends a signal to the primary process. */
  signal(name: NodeJS.Signals): void {
    this.child.kill(name);
  }

  /** Sends a signal to the workers but not to the primary process. */
  signalWorkers(name: NodeJS.Signals): void {
    for (const pid of descendants(this.pid)) signal(pid, name);
  }

  /** Sends a signal to the primary process and all workers. */
  signalAll(name: NodeJS.Signals): void {
    if (this.#groups.has(this.pid)) signal(-this.pid, name);
  }

  /** CPU time of the primary process and its workers. */
  cpuSeconds(): number {
    return cpuSecondsOf(this.pid);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  protected get hasServed(): boolean {
    return this.#readyLine !== undefined;
  }

  /** Runs a command that is, or ends in, `henge serve`. */
  protected spawn([program = '', ...words]: readonly string[], environment: NodeJS.ProcessEnv = {}): void {
    const env = { ...withoutHenge(), ...environment };
    // A daemon drains when its IPC channel closes, so it ends even if this process is killed.
    const child = spawn(program, words, { env, stdio: ['ignore', 'pipe', 'inherit', 'ipc'], detached: true });
    if (child.pid !== undefined) this.#groups.add(child.pid);
    started.add(this);
    const ended = new Promise<number | string>((resolve) => {
      child.once('error', ({ message }) => resolve(message));
      child.once('exit', (status, name) => {
        if (status === 0) this.#groups.delete(child.pid ?? 0);
        resolve(status ?? name ?? '');
      });
    });
    const serves = Promise.race([this.#readLog(child), ended.then(() => false)]);
    this.#run = { child, ended, serves, logFrom: this.log.length };
  }

  /** Resolves at the line which says that the daemon is ready, and reads on. */
  #readLog({ stdout }: ChildProcess): Promise<true> {
    let partial = '';
    return new Promise((resolve) => {
      stdout?.setEncoding('utf8').on('data', (chunk: string) => {
        const texts = (partial + chunk).split('\n');
        partial = texts.pop() ?? '';
        for (const text of texts) {
          const line = { ...(JSON.parse(text) as LogLine), readAtMs: performance.now() };
          this.log.push(line);
          if (line.event !== 'ready') continue;
          this.#readyLine = line;
          resolve(true);
        }
      });
    });
  }

  get #latest(): Run {
    if (this.#run === undefined) throw new Error('the daemon was never started');
    return this.#run;
  }
}

/**
 * The environment without HENGE_ variables: those of this process must not configure the daemons that it starts. Extra
 * certificates go too, since Node parses them at every start: a system's bundle takes it twice as long as all the rest.
 */
export function withoutHenge(): NodeJS.ProcessEnv {
  // HENGE_LUA_LIBRARY tells a node of 0.7.0 where this machine's Lua is.
  const isKept = (name: string): boolean =>
    name === 'HENGE_LUA_LIBRARY' || (!name.startsWith('HENGE_') && name !== 'NODE_EXTRA_CA_CERTS');
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => isKept(name)));
}

/** Waits for the first log line that matches, from the line `from` on. Resolves to undefined after `waitMs`. */
export async function logged(
  node: { readonly log: readonly LogLine[] },
  isMeant: (line: LogLine) => boolean,
  from = 0,
  waitMs = Number.POSITIVE_INFINITY,
): Promise<LogLine | undefined> {
  const untilMs = performance.now() + waitMs;
  for (;;) {
    const line = node.log.slice(from).find(isMeant);
    if (line !== undefined || performance.now() > untilMs) return line;
    await sleep(POLL_MS);
  }
}
