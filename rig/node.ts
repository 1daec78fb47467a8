/**
 * A node that can be killed, stopped and started again. Each start is a new daemon with the same name and addresses.
 * Its processes can be paused and killed one by one.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { signal } from '../src/system/processes.js';
import { Daemon, type LogLine } from './daemon.js';
import { cpuSecondsOf, descendants } from './process.js';

const STOP_MS_MAX = 30_000;

export interface NodePlan {
  readonly name: string;
  /** HOST:PORT of its data port and of its HTTP port. They stay the same over restarts. */
  readonly address: string;
  readonly http: string;
  /** Further arguments of `henge serve`. */
  readonly words: readonly string[];
  /** Runs the daemon, for instance in its own network. */
  readonly command?: readonly string[];
}

export class Node {
  /** One daemon for each start, oldest first. */
  readonly #daemons: Daemon[] = [];
  /** Daemons that may have processes left: workers outlive a primary process that is killed. */
  readonly #leftovers = new Set<Daemon>();
  readonly #plan: NodePlan;
  readonly name: string;
  readonly address: string;
  readonly http: string;
  /** The node will not be started again. */
  isGone = false;

  constructor(plan: NodePlan) {
    this.#plan = plan;
    this.name = plan.name;
    this.address = plan.address;
    this.http = plan.http;
  }

  get isRunning(): boolean {
    return this.#daemons.at(-1)?.isRunning === true;
  }

  /** Process id of the primary process. */
  get pid(): number {
    return this.#last.child.pid ?? 0;
  }

  /** HOST:PORT of the Redis port since the latest start. */
  get redis(): string {
    return this.#last.redis;
  }

  /** The log lines of all its starts. */
  get log(): readonly LogLine[] {
    return this.#daemons.flatMap(({ log }) => log);
  }

  /** Resolves when the node serves. `main` is the `henge` command of another release. */
  start(main?: string): Promise<void> {
    return this.launch(main).ready();
  }

  /** Like start(), without waiting until the node serves. */
  launch(main?: string): Daemon {
    const { name, address, http, words, command } = this.#plan;
    const daemon = new Daemon([`--name=${name}`, `--listen=${address}`, `--http=${http}`, ...words], command, main);
    this.#daemons.push(daemon);
    this.#leftovers.add(daemon);
    return daemon;
  }

  /** Sends SIGKILL to all the node's processes, those of earlier starts too. */
  async kill(): Promise<void> {
    this.abandon();
    await this.#daemons.at(-1)?.ended;
  }

  /** Like kill(), without waiting for the end. */
  abandon(): void {
    for (const daemon of this.#leftovers) daemon.killAll();
    // The system may soon reuse their process ids.
    this.#leftovers.clear();
  }

  /** Kills the primary process only; its workers go on. */
  async killPrimary(): Promise<void> {
    this.#last.signal('SIGKILL');
    await this.#last.ended;
  }

  /** Stops the node with SIGTERM, as an operator does. Resolves to the exit status, or to a signal's name. */
  stop(): Promise<number | string> {
    this.#last.signal('SIGTERM');
    return this.hasEnded();
  }

  /** Resolves to the exit status once the node ends by itself. */
  async hasEnded(): Promise<number | string> {
    const late = sleep(STOP_MS_MAX, 'it still runs', { ref: false });
    const status = await Promise.race([this.#last.ended, late]);
    if (status === 0) this.#leftovers.delete(this.#last);
    return status;
  }

  signalAll(name: NodeJS.Signals): void {
    this.#last.signalAll(name);
  }

  /** Sends a signal to the workers but not to the primary process. */
  signalWorkers(name: NodeJS.Signals): void {
    for (const pid of descendants(this.pid)) signal(pid, name);
  }

  signalPrimary(name: NodeJS.Signals): void {
    this.#last.signal(name);
  }

  /** CPU time of all the node's processes, in seconds. */
  cpuSeconds(): number {
    return cpuSecondsOf(this.pid);
  }

  get #last(): Daemon {
    const daemon = this.#daemons.at(-1);
    if (daemon === undefined) throw new Error(`node ${this.name} was never started`);
    return daemon;
  }
}
