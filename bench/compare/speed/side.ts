/** A side of a match: a product's servers, and a load process with one of its clients. */
import { type ChildProcess, spawn } from 'node:child_process';
import type { LoadResult } from '../../../src/bench/load/index.js';
import type { Contender } from '../../../src/bench/report/index.js';
import { compiledScript } from '../../paths.js';
import type { Context } from '../../suite.js';
import { withoutHenge } from '../../targets/daemon.js';
import { accessOf, type ClientName, contenderOf, loadCommand, type Servers } from '../contenders/index.js';
import type { Loop, Order, Reply, Setup } from './load-process.js';

export interface Round extends LoadResult {
  /** CPU time of all the side's server processes during the round. */
  readonly serverCpuSeconds: number;
}

/** A client that has not connected after this time never will. */
const OPEN_MS_MAX = 60_000;

export class Side {
  readonly contender: Contender;
  readonly #child: ChildProcess;
  /** Resolves to the reason. */
  readonly #ended: Promise<string>;

  constructor(
    context: Context,
    readonly servers: Servers,
    readonly client: ClientName,
    load: Omit<Setup, 'access'>,
  ) {
    this.contender = contenderOf(servers, client);
    const setup = JSON.stringify({ ...load, access: accessOf(servers, client) });
    const [command, ...words] = loadCommand([process.execPath, compiledScript('compare/speed/load-process'), setup]);
    // In a session of its own, a Ctrl-C does not reach it and look like a crash. It ends with its IPC channel.
    const child = spawn(command, words, { env: withoutHenge(), stdio: ['ignore', 2, 2, 'ipc'], detached: true });
    this.#child = child;
    this.#ended = new Promise((resolve) => {
      child.on('error', ({ message }) => resolve(message));
      child.once('exit', (status, signal) => resolve(`its load process ended with ${status ?? signal}`));
    });
    context.defer(() => this.close());
  }

  async open(): Promise<void> {
    const timer = setTimeout(() => this.close(), OPEN_MS_MAX);
    await this.#ask('open').finally(() => clearTimeout(timer));
  }

  /** Writes every key. Resolves to their number. */
  fill(): Promise<number> {
    return this.#ask('fill');
  }

  async run(loop: Loop): Promise<Round> {
    const before = this.servers.cpuSeconds();
    const result = await this.#ask<LoadResult>(loop);
    return { ...result, serverCpuSeconds: Math.max(0, this.servers.cpuSeconds() - before) };
  }

  async close(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }

  async #ask<Result>(order: Order): Promise<Result> {
    const replied = new Promise<Reply>((resolve) => this.#child.once('message', resolve).send(order));
    const reply = await Promise.race([replied, this.#ended.then((error) => ({ error }))]);
    if ('error' in reply) throw new Error(`${this.contender.name}: ${reply.error}`);
    return reply.result as Result;
  }
}
