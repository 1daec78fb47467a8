/**
 * Runs an app of examples/ as two instances on a cluster of three nodes, until Ctrl-C. scripts/example.mjs starts this.
 *
 * An app is described by its package.json: the script `build` runs once, if there is one, and without a cluster. The
 * script `start` runs for each instance, with PORT and HENGE_URL. The first instance prefers the port `config.port`.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ROOT } from '../bench/paths.js';
import { signal } from '../src/daemon/system/processes.js';
import { freePorts, startCluster } from './cluster.js';

interface Manifest {
  readonly scripts: { readonly build?: string; readonly start: string };
  readonly config: { readonly port: number };
}

const INSTANCES = 2;
/** Enough for pages of some megabytes. */
const MEMORY = '256mb';
/** Each example's nodes have ports of their own, this far from the previous example's and from the demonstration's. */
const PORT_SHIFT = 100;
/** Generous, for a busy machine. */
const READY_MS_MAX = 60_000;
const STOP_MS_MAX = 5_000;
const POLL_MS = 50;

const name = process.argv[2] ?? '';
const folder = join(ROOT, 'examples', name);
const { scripts, config } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest;

const stopping = new AbortController();
for (const wish of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(wish, () => stopping.abort());
const stopped = once(stopping.signal, 'abort');

/** A script of the app in a process group of its own, so that its children can be stopped with it. */
class Script implements AsyncDisposable {
  readonly #group: number;
  /** Resolves to the exit status, which is null after a signal. */
  readonly ended: Promise<number | null>;

  constructor(command: string, variables: NodeJS.ProcessEnv = {}) {
    const PATH = `${join(ROOT, 'node_modules/.bin')}${delimiter}${process.env.PATH}`;
    // HENGE_SEEDS would win over HENGE_URL, and send the example to another cluster.
    const env = { ...process.env, PATH, HENGE_SEEDS: undefined, HENGE_URL: undefined, ...variables };
    const child = spawn(command, { cwd: folder, env, shell: true, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
    child.stdout.pipe(process.stdout);
    child.stderr.pipe(process.stderr);
    if (child.pid === undefined) throw new Error(`'${command}' could not be started.`);
    this.#group = -child.pid;
    // The pipes close when the last process of the group has ended, not just the shell.
    this.ended = once(child, 'close').then(([status]) => status);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    signal(this.#group, 'SIGTERM');
    const killing = setTimeout(() => signal(this.#group, 'SIGKILL'), STOP_MS_MAX);
    await this.ended;
    clearTimeout(killing);
  }
}

async function main(): Promise<void> {
  if (scripts.build !== undefined) await build(scripts.build);
  stopping.signal.throwIfAborted();
  const portShift = PORT_SHIFT * (readdirSync(join(ROOT, 'examples')).indexOf(name) + 1);
  const cluster = await startCluster({ memory: MEMORY, portShift });
  const instances: Script[] = [];
  try {
    const HENGE_URL = `henge://${cluster.seeds.join(',')}`;
    const first = await freePorts(config.port);
    const ports = Array.from({ length: INSTANCES }, (_, index) => first + index);
    for (const port of ports) instances.push(new Script(scripts.start, { PORT: String(port), HENGE_URL }));
    const failure = Promise.race([
      cluster.ended.then(() => Promise.reject(new Error('The cluster has ended.'))),
      ...instances.map(({ ended }) => ended.then(() => Promise.reject(new Error(`'${scripts.start}' has ended.`)))),
    ]);
    await Promise.race([Promise.all(ports.map(listens)), failure]);
    console.log(`\n  examples/${name} runs on three nodes:\n`);
    for (const [index, port] of ports.entries()) console.log(`  instance ${index + 1}  http://127.0.0.1:${port}/`);
    console.log(`  dashboard   ${cluster.dashboard}\n  cluster     ${HENGE_URL}\n\n  Ctrl-C stops everything.`);
    await Promise.race([stopped, failure]);
  } catch (error) {
    // Ctrl-C reaches the cluster too, which may end first.
    if (!stopping.signal.aborted) throw error;
  } finally {
    await Promise.all(instances.map((instance) => instance[Symbol.asyncDispose]()));
    await cluster.stop();
  }
}

async function build(command: string): Promise<void> {
  await using script = new Script(command);
  if ((await Promise.race([script.ended, stopped])) !== 0) throw new Error(`'${command}' failed.`);
}

async function listens(port: number): Promise<void> {
  for (const end = performance.now() + READY_MS_MAX; performance.now() < end; ) {
    const socket = connect(port, '127.0.0.1');
    const isOpen = await once(socket, 'connect').then(
      () => true,
      () => false,
    );
    socket.destroy();
    if (isOpen) return;
    await sleep(POLL_MS, undefined, { signal: stopping.signal });
  }
  throw new Error(`Nothing listens on port ${port} after ${READY_MS_MAX} ms.`);
}

try {
  await main();
} catch (error) {
  if (!stopping.signal.aborted) {
    console.error((error as Error).message);
    process.exitCode = 1;
  }
  stopping.abort();
}
