/**
 * Runs a cluster of several nodes on this machine, for development and demonstrations. It founds the cluster with all
 * members in a new registry, and then starts `henge serve` for each.
 *
 * A node that dies is started again after a pause, as a service manager would do. A node that ends with status 0 was
 * asked to leave the cluster, and is not started again.
 *
 * Each node has an IPC channel to this process. It reports over it when it is ready, and drains when this process ends.
 * The nodes are not in the terminal's process group, so Ctrl-C reaches them only through stop().
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { mkdtemp, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { checkPlatform } from '../store/index.js';
import { signal } from '../system/processes.js';
import { isFree } from './config/address-in-use.js';
import type { Ports } from './config/ports.js';
import { bootstrap } from './membership/join.js';
import { openRegistry } from './registry/index.js';

/** The longest time a node needs to start. */
const READY_MS_MAX = 30_000;
const STOP_MS_MAX = 15_000;
/** The pause before a restart, long enough for other nodes and for people to notice the death. */
const RESTART_PAUSE_MS = 5_000;
const HOST = '127.0.0.1';

export interface DevClusterOptions {
  readonly nodes: number;
  /** The data port of the first node. The others get the next ports. */
  readonly basePort: number;
  readonly baseHttpPort: number;
  /** The Redis port of the first node. A node whose port is taken uses a free one; missing: all nodes do. */
  readonly baseRedisPort?: number | undefined;
  /** The same for the cluster port. */
  readonly baseRedisClusterPort?: number | undefined;
  /** The folder for registry and logs; a new temporary one by default. */
  readonly folder?: string;
  /** The nodes listen on all IPv4 addresses, without authentication. They still advertise 127.0.0.1. */
  readonly insecure?: boolean | undefined;
  /** More arguments for `henge serve`, for instance `--memory 64mb`. */
  readonly serveArguments?: readonly string[];
}

export interface DevNode {
  readonly name: string;
  readonly address: string;
  readonly http: string;
  readonly redisPort: number;
  readonly redisClusterPort: number;
  readonly log: string;
  readonly pid: number;
}

interface Running extends DevNode {
  /** 0 until the node has chosen them. */
  redisPort: number;
  redisClusterPort: number;
  readonly child: ChildProcess;
  /** Resolves to a sentence about the node's end. */
  readonly ended: Promise<string>;
  /** The node was drained. */
  hasLeft: boolean;
}

export class DevCluster {
  readonly #running = new Map<string, Running>();
  #fail: (sentence: string) => void = () => undefined;
  /** Resolves to a sentence when a node has ended and could not be started again. */
  readonly failure = new Promise<string>((resolve) => {
    this.#fail = resolve;
  });
  readonly #stopping = new AbortController();

  private constructor(
    readonly folder: string,
    private readonly listenHost: string,
  ) {}

  /** Resolves when every node serves. If one does not, it stops all of them and throws. */
  static async start(options: DevClusterOptions): Promise<DevCluster> {
    checkPlatform();
    const folder = options.folder ?? (await mkdtemp(join(tmpdir(), 'henge-dev-')));
    const cluster = new DevCluster(folder, options.insecure ? '0.0.0.0' : HOST);
    const location = `dir:${join(folder, 'registry')}`;
    const names = Array.from({ length: options.nodes }, (_, index) => `node-${index + 1}`);
    await found(location, names);
    const plans = names.map((name, index) => ({
      name,
      address: `${HOST}:${options.basePort + index}`,
      http: `${HOST}:${options.baseHttpPort + index}`,
      ...redisPortsOf(options, index),
    }));
    const words = [`--registry=${location}`, ...(options.serveArguments ?? [])];
    try {
      await Promise.all(plans.map((plan) => cluster.#run(plan, words)));
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  get nodes(): readonly DevNode[] {
    return [...this.#running.values()].sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  }

  /** Drains all nodes, and kills those that do not end in time. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    const running = [...this.#running.values()];
    for (const { child } of running) child.kill('SIGTERM');
    const killing = setTimeout(() => {
      // The whole process group, because workers survive their primary process.
      for (const { pid } of running) signal(-pid, 'SIGKILL');
    }, STOP_MS_MAX);
    await Promise.all(running.map(({ ended }) => ended));
    clearTimeout(killing);
  }

  /** Resolves when the node serves. From then on it is restarted whenever it dies. */
  async #run(plan: NodePlan, words: readonly string[]): Promise<void> {
    const ifFree = async (port: number): Promise<number> =>
      (await isFree({ host: this.listenHost, port })) ? port : 0;
    const placed = {
      ...plan,
      redisPort: await ifFree(plan.redisPort),
      redisClusterPort: await ifFree(plan.redisClusterPort),
    };
    this.#stopping.signal.throwIfAborted();
    const node = startNode(placed, this.folder, [...listenersOf(placed, this.listenHost), ...words]);
    this.#running.set(plan.name, node);
    const { redisPort = 0, redisClusterPort = 0 } = await becomeReady(node);
    Object.assign(node, { redisPort, redisClusterPort });
    // The node returns at the same Redis ports, so that its clients find it again.
    void node.ended.then((how) => (node.hasLeft ? undefined : this.#runAgain(node, words, how)));
  }

  async #runAgain(plan: NodePlan, words: readonly string[], how: string): Promise<void> {
    try {
      await sleep(RESTART_PAUSE_MS, undefined, { signal: this.#stopping.signal });
      await this.#run(plan, words);
    } catch (error) {
      if (!this.#stopping.signal.aborted) this.#fail(`${plan.name} ended: ${how}. ${(error as Error).message}`);
    }
  }
}

type NodePlan = Pick<DevNode, 'name' | 'address' | 'http' | 'redisPort' | 'redisClusterPort'>;

/** A node's Redis ports. Each is 0, for any free port, if the cluster needs that port for something else. */
function redisPortsOf(options: DevClusterOptions, index: number): Pick<NodePlan, 'redisPort' | 'redisClusterPort'> {
  const { nodes, basePort, baseHttpPort, baseRedisPort, baseRedisClusterPort } = options;
  const portFrom = (base: number | undefined, ...others: (number | undefined)[]): number => {
    const port = base === undefined ? 0 : base + index;
    return others.some((other) => other !== undefined && port >= other && port < other + nodes) ? 0 : port;
  };
  return {
    redisPort: portFrom(baseRedisPort, basePort, baseHttpPort),
    redisClusterPort: portFrom(baseRedisClusterPort, basePort, baseHttpPort, baseRedisPort),
  };
}

/**
 * Makes these nodes the first members, so that they may start in any order, and at the same time. Leaves a registry in
 * use as it is.
 */
export async function found(location: string, names: readonly string[]): Promise<void> {
  const registry = await openRegistry(location);
  const base = names.map((name, index) => ({ name, number: index + 1, zone: 'default', weight: 1 }));
  await bootstrap(registry, base);
  registry.close();
}

/** A container's published ports lead to its own address, while clients outside it connect to 127.0.0.1. */
function listenersOf({ address, http, redisPort, redisClusterPort }: NodePlan, host: string): string[] {
  const listeners = [
    `--listen=${address}`,
    `--http=${http}`,
    `--redis=${HOST}:${redisPort}`,
    `--redis-cluster=${HOST}:${redisClusterPort}`,
  ];
  if (host === HOST) return listeners;
  const advertised = [`--advertise=${address}`, `--advertise-http=${http}`];
  return [...listeners.map((word) => word.replace(HOST, host)), ...advertised, '--insecure'];
}

function startNode(plan: NodePlan, folder: string, words: readonly string[]): Running {
  const { name } = plan;
  const log = join(folder, `${name}.log`);
  const main = fileURLToPath(new URL('../cli/main.js', import.meta.url));
  const output = openSync(log, 'a', 0o600);
  const child = spawn(process.execPath, [main, 'serve', `--name=${name}`, ...words], {
    detached: true,
    stdio: ['ignore', output, output, 'ipc'],
  });
  closeSync(output);
  const ended = new Promise<string>((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('exit', (status, signal) => {
      node.hasLeft = status === 0;
      resolve(signal ?? `exit status ${status}`);
    });
  });
  const node = { ...plan, log, pid: child.pid ?? 0, child, ended, hasLeft: false };
  return node;
}

async function becomeReady({ name, child, ended, log }: Running): Promise<Ports> {
  const ready = new Promise<Ports>((resolve) => child.once('message', (ports) => resolve(ports as Ports)));
  const late = sleep(READY_MS_MAX, `not ready after ${READY_MS_MAX} ms`, { ref: false });
  const outcome = await Promise.race([ready, ended, late]);
  if (typeof outcome !== 'string') return outcome;
  throw new Error(`${name} did not start: ${outcome}: ${lastWords(await readFile(log, 'utf8'))}\nIts log: ${log}`);
}

/** The last line of a node's log, as a sentence: a log line in JSON, or a message of the command. */
function lastWords(log: string): string {
  const line = log.trimEnd().split('\n').at(-1) ?? '';
  return line.startsWith('{') ? String(JSON.parse(line).msg) : line;
}
