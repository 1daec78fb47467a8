/**
 * Machines for tests: network namespaces that are joined by a switch of their own. They have the addresses 10.0.0.N, as
 * in the docs, or fd00::N. Nothing else can reach them, so several tests may use the same addresses at the same time.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { signal } from '../../src/system/processes.js';
import { must } from './network.js';

export interface Output {
  readonly status: number | null;
  readonly text: string;
}

export class TestMachines implements AsyncDisposable {
  readonly #switch = `henge-${process.pid}-switch`;
  readonly #names: readonly string[] = [this.#switch];
  readonly #started = new Map<ChildProcess, Promise<unknown>>();
  readonly #removeAll = (): void => {
    for (const child of this.#started.keys()) signal(-(child.pid ?? 0), 'SIGKILL');
    for (const name of this.#names) spawnSync('ip', ['netns', 'del', name]);
  };

  /** `folder` is the working directory of all commands. */
  constructor(
    readonly folder: string,
    readonly environment: NodeJS.ProcessEnv,
    ...hosts: readonly string[]
  ) {
    process.once('exit', this.#removeAll);
    this.#names = [this.#switch, ...hosts.map((host) => this.namespaceOf(host))];
    for (const name of this.#names) must('netns', 'add', name);
    must('-n', this.#switch, 'link', 'add', 'name', 'br0', 'type', 'bridge');
    must('-n', this.#switch, 'link', 'set', 'br0', 'up');
    for (const [at, host] of hosts.entries()) {
      const name = this.namespaceOf(host);
      must('-n', name, 'link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', `port${at}`, 'netns', this.#switch);
      must('-n', this.#switch, 'link', 'set', `port${at}`, 'master', 'br0', 'up');
      must(
        '-n',
        name,
        'address',
        'add',
        ...(host.includes(':') ? [`${host}/64`, 'nodad'] : [`${host}/24`]),
        'dev',
        'eth0',
      );
      for (const device of ['lo', 'eth0']) must('-n', name, 'link', 'set', device, 'up');
    }
  }

  /** Runs a line of shell on a machine until it ends. `text` is what it prints, errors included. */
  async run(host: string, line: string): Promise<Output> {
    const child = this.start(host, `exec 2>&1; ${line}`);
    let text = '';
    child.stdout?.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
    });
    await this.#started.get(child);
    return { status: child.exitCode, text };
  }

  /** Starts a line of shell on a machine. */
  start(host: string, line: string): ChildProcess {
    const child = spawn('ip', ['netns', 'exec', this.namespaceOf(host), 'bash', '-c', line], {
      cwd: this.folder,
      env: this.environment,
      stdio: ['ignore', 'pipe', 'inherit'],
      detached: true,
    });
    this.#started.set(child, new Promise((resolve) => child.once('close', resolve)));
    return child;
  }

  /** The words that run a command on a machine. */
  commandOn(host: string): readonly string[] {
    return ['ip', 'netns', 'exec', this.namespaceOf(host)];
  }

  /** Ends all processes of the line at once, as when its machine loses power. */
  async kill(child: ChildProcess): Promise<void> {
    signal(-(child.pid ?? 0), 'SIGKILL');
    await this.#started.get(child);
  }

  /** Presses Ctrl-C, and returns the exit status. */
  async interrupt(child: ChildProcess): Promise<number | null> {
    signal(-(child.pid ?? 0), 'SIGINT');
    await this.#started.get(child);
    return child.exitCode;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#started.keys()].map((child) => this.kill(child)));
    this.#removeAll();
    process.off('exit', this.#removeAll);
  }

  namespaceOf(host: string): string {
    return `henge-${process.pid}-${host}`;
  }
}
