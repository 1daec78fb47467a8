/**
 * Measures a client's throughput, latency and CPU time, for `compare` and the suites. Each client runs in a process of
 * its own (load-process.ts), because V8 would otherwise reuse or discard code that it optimized for another.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { withoutHenge } from '../../rig/daemon.js';
import type { LoadResult } from '../../src/bench/load/index.js';
import { loadCommand } from '../compare/contenders/index.js';
import type { Traffic } from '../load/traffic.js';
import { compiledScript } from '../paths.js';
import type { Connection, Loop, Order, Reply } from './load-process.js';

/** A client that has not connected after this time never will. */
const OPEN_MS_MAX = 60_000;

export class ClientProcess {
  readonly #child: ChildProcess;
  /** Resolves to the reason. */
  readonly #ended: Promise<string>;

  /** @param name names the client in errors */
  constructor(
    connection: Connection,
    private readonly name: string = connection.client,
  ) {
    const script = compiledScript('measure/load-process');
    const [command, ...words] = loadCommand([process.execPath, script, JSON.stringify(connection)]);
    // In a session of its own, a Ctrl-C does not reach it and look like a crash. It ends with its IPC channel.
    const child = spawn(command, words, { env: withoutHenge(), stdio: ['ignore', 2, 2, 'ipc'], detached: true });
    this.#child = child;
    this.#ended = new Promise((resolve) => {
      child.on('error', ({ message }) => resolve(message));
      child.once('exit', (status, signal) => resolve(`its load process ended with ${status ?? signal}`));
    });
  }

  /** Connects, and chooses the traffic of the following fills and loops. */
  async open(traffic: Traffic): Promise<void> {
    const timer = setTimeout(() => this.close(), OPEN_MS_MAX);
    await this.#ask({ traffic }).finally(() => clearTimeout(timer));
  }

  /** Writes every key. Resolves to their number. */
  fill(): Promise<number> {
    return this.#ask('fill');
  }

  run(loop: Loop): Promise<LoadResult> {
    return this.#ask(loop);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async close(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }

  async #ask<Result>(order: Order): Promise<Result> {
    const replied = new Promise<Reply>((resolve) => this.#child.once('message', resolve).send(order));
    const reply = await Promise.race([replied, this.#ended.then((error) => ({ error }))]);
    if ('error' in reply) throw new Error(`${this.name}: ${reply.error}`);
    return reply.result as Result;
  }
}

/** A closed loop of a suite. */
export interface Round extends Pick<Loop, 'durationMs' | 'warmupMs' | 'inFlight'> {
  readonly traffic: Traffic;
  /** Writes every key first. */
  readonly isFilling?: boolean;
}

/** Runs a round in a fresh process. Throws if a call fails. */
export async function runRound(connection: Connection, { traffic, isFilling, ...loop }: Round): Promise<LoadResult> {
  await using client = new ClientProcess(connection);
  await client.open(traffic);
  if (isFilling) await client.fill();
  return await client.run({ ...loop, isStrict: true });
}

/** Writes every key of these kinds of traffic, from a process that measures nothing. */
export async function fillServers(connection: Connection, kinds: readonly Traffic[]): Promise<void> {
  await using client = new ClientProcess(connection);
  for (const traffic of kinds) {
    await client.open(traffic);
    await client.fill();
  }
}
