/** Lines of shell on the hosts of a network, which have the addresses 10.0.0.N, as in the docs, or fd00::N. */
import { type ChildProcess, spawn } from 'node:child_process';
import { type Host, Network } from '../../rig/network/index.js';
import { signal } from '../../src/system/processes.js';

export interface Output {
  readonly status: number | null;
  readonly text: string;
}

export class TestMachines implements AsyncDisposable {
  readonly #hosts = new Map<string, Host>();
  readonly #started = new Map<ChildProcess, Promise<unknown>>();

  private constructor(
    readonly network: Network,
    readonly folder: string,
    readonly environment: NodeJS.ProcessEnv,
  ) {}

  /** `folder` is the working directory of all commands. */
  static async open(folder: string, environment: NodeJS.ProcessEnv, ...ips: readonly string[]): Promise<TestMachines> {
    const machines = new TestMachines(await Network.open(), folder, environment);
    for (const ip of ips) machines.#hosts.set(ip, await machines.network.addHost(ip));
    return machines;
  }

  at(ip: string): Host {
    const host = this.#hosts.get(ip);
    if (host === undefined) throw new RangeError(`there is no machine ${ip}`);
    return host;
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

  /** Starts a line of shell on a machine. It has mounts of its own. */
  start(host: string, line: string): ChildProcess {
    const child = spawn('unshare', ['--mount', ...this.at(host).launcher, 'bash', '-c', line], {
      cwd: this.folder,
      env: this.environment,
      stdio: ['ignore', 'pipe', 'inherit'],
      detached: true,
    });
    this.#started.set(child, new Promise((resolve) => child.once('close', resolve)));
    return child;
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
    await this.network[Symbol.asyncDispose]();
    await Promise.all(this.#started.values());
  }
}
