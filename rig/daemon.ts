/**
 * `henge serve` as a child process, with its log. It has a process group of its own, because workers outlive a primary
 * process that is killed alone.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { signal } from '../src/system/processes.js';
import { MAIN } from './paths.js';

/** A daemon that does not serve after this time is taken for broken. */
const START_MS_MAX = 30_000;
const POLL_MS = 10;

export interface LogLine {
  readonly level: string;
  readonly event?: string;
  readonly msg: string;
  /** When this process read the line, by performance.now(). */
  readonly readAtMs: number;
  readonly [field: string]: unknown;
}

export class Daemon implements AsyncDisposable {
  readonly log: LogLine[] = [];
  readonly child: ChildProcess;
  /** Resolves to the exit status of the primary process, or to the name of the signal that killed it. */
  readonly ended: Promise<number | string>;
  #partial = '';

  /** `command` runs the rest of its arguments, such as `ip netns exec NAME`. `main` is the `henge` command to run. */
  constructor(words: readonly string[], command: readonly string[] = [], main = MAIN) {
    const [program = '', ...rest] = [...command, process.execPath, main, 'serve', ...words];
    const stdio = ['ignore', 'pipe', 'inherit', 'ipc'] as const;
    this.child = spawn(program, rest, { env: withoutHenge(), stdio: [...stdio], detached: true });
    this.child.stdout?.setEncoding('utf8').on('data', (chunk: string) => this.#read(chunk));
    this.ended = new Promise((resolve) => this.child.once('exit', (status, name) => resolve(status ?? name ?? '')));
  }

  get isRunning(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  /** HOST:PORT of the data port, once the daemon is ready. */
  get address(): string {
    return String(this.#whenReady?.data);
  }

  get http(): string {
    return `http://${this.#whenReady?.http}`;
  }

  /** HOST:PORT of the Redis port, once a daemon with `--redis` is ready. */
  get redis(): string {
    return String(this.#whenReady?.redis);
  }

  get redisUrl(): string {
    return `redis://${this.redis}`;
  }

  /** Resolves when the daemon serves. */
  async ready(waitMs = START_MS_MAX): Promise<void> {
    const untilMs = performance.now() + waitMs;
    while (this.#whenReady === undefined) {
      if (!this.isRunning) {
        throw new Error(`the daemon ended with ${await this.ended}: ${JSON.stringify(this.log.at(-1))}`);
      }
      if (performance.now() > untilMs) throw new Error(`the daemon does not serve ${waitMs} ms after its start`);
      await sleep(POLL_MS);
    }
  }

  /** Sends a signal to the primary process. */
  signal(name: NodeJS.Signals): void {
    this.child.kill(name);
  }

  /** Sends a signal to the primary process and all workers. */
  signalAll(name: NodeJS.Signals): void {
    if (this.child.pid !== undefined) signal(-this.child.pid, name);
  }

  killAll(): void {
    this.signalAll('SIGKILL');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.killAll();
    await this.ended;
  }

  get #whenReady(): LogLine | undefined {
    return this.log.find(({ event }) => event === 'ready');
  }

  #read(chunk: string): void {
    const lines = (this.#partial + chunk).split('\n');
    this.#partial = lines.pop() ?? '';
    for (const line of lines) this.log.push({ ...(JSON.parse(line) as LogLine), readAtMs: performance.now() });
  }
}

/**
 * The environment without HENGE_ variables: those of this process must not configure the daemons that it starts. Extra
 * certificates go too, since Node parses them at every start: a system's bundle takes it twice as long as all the rest.
 */
export function withoutHenge(): NodeJS.ProcessEnv {
  const isKept = (name: string): boolean => !name.startsWith('HENGE_') && name !== 'NODE_EXTRA_CA_CERTS';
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
