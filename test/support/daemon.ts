/** A real daemon for tests: `henge serve` as a child process that ends with the test run. */
import { readdirSync, readFileSync } from 'node:fs';
import { Daemon, type LogLine, logged } from '../../rig/daemon.js';
import { found } from '../../src/daemon/dev-cluster.js';
import { until } from '../../src/system/until.js';

export class TestDaemon extends Daemon {
  /**
   * Starts a node with little memory on free ports, and waits until it is ready. `words` are further arguments, and
   * win. A new registry in `folder` gets a cluster with this node.
   */
  static async start(folder: string, ...words: readonly string[]): Promise<TestDaemon> {
    const flag = '--name=';
    const name = words.findLast((word) => word.startsWith(flag))?.slice(flag.length) ?? 'a';
    if (!words.some((word) => word.startsWith('--registry='))) await found(`dir:${folder}/registry`, [name]);
    return TestDaemon.startBehind([], folder, ...words);
  }

  /**
   * Like start(), but behind a command that runs the rest of its arguments, such as `ip netns exec NAME`. In a new
   * registry the node itself founds the cluster.
   */
  static async startBehind(
    command: readonly string[],
    folder: string,
    ...words: readonly string[]
  ): Promise<TestDaemon> {
    const daemon = TestDaemon.launch(command, folder, ...words);
    await daemon.ready();
    return daemon;
  }

  /** Like startBehind(), without waiting until the node is ready. */
  static launch(command: readonly string[], folder: string, ...words: readonly string[]): TestDaemon {
    const usual = ['--name=a', '--listen=127.0.0.1:0', '--http=127.0.0.1:0', '--memory=32mb', '--workers=2'];
    return new TestDaemon([`--registry=dir:${folder}/registry`, ...usual, ...words], command);
  }

  /** Process ids of the workers that became ready, oldest first. */
  get workerPids(): readonly number[] {
    return this.log.filter(({ event }) => event === 'worker-ready').map(({ workerPid }) => Number(workerPid));
  }

  /** Sends SIGSTOP, and waits until no thread of a worker runs: on a busy machine they go on for a while. */
  async freeze(): Promise<void> {
    this.signalAll('SIGSTOP');
    const hasStopped = (pid: number): boolean =>
      readdirSync(`/proc/${pid}/task`).every((id) => readFileSync(`/proc/${pid}/task/${id}/stat`).includes(') T '));
    await until(() => this.workerPids.every(hasStopped), 5, Number.POSITIVE_INFINITY);
  }

  /** Waits for the first log line with this event, from the line `from` on. */
  async event(name: string, from = 0): Promise<LogLine> {
    return (await logged(this, ({ event }) => event === name, from)) as LogLine;
  }

  /**
   * Reads a metric. `name` includes the labels, if any, exactly as Prometheus writes them. A node with users needs
   * `login`, as NAME:PASSWORD.
   */
  async metric(name: string, login = ''): Promise<number> {
    const headers = { authorization: `Basic ${Buffer.from(login).toString('base64')}` };
    const text = await (await fetch(`${this.http}/metrics`, { headers })).text();
    const line = text.split('\n').find((candidate) => candidate.startsWith(`${name} `));
    return Number(line?.slice(name.length + 1));
  }
}
