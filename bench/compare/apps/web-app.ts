/** A web app in a process of its own on the load's cores, and the visitors that this process sends to it. */
import { Agent, get, type IncomingHttpHeaders } from 'node:http';
import { withoutHenge } from '../../../rig/daemon.js';
import { freePort, LOOPBACK } from '../../../rig/ports.js';
import { type Launched, launch } from '../../../rig/process.js';
import type { Context } from '../../suite.js';
import { cpuSecondsOfThreads, loadCommand } from '../contenders/index.js';
import { type Loop, type Run, runLoop } from './loop.js';

export interface Program {
  readonly name: string;
  /** The arguments of `node`. */
  wordsOf(port: number): string[];
  readonly folder?: string;
  readonly environment?: Readonly<Record<string, string>>;
}

/** An app must keep idle connections this long, or a round could begin on one that it is closing. */
export const KEEP_ALIVE_MS = 3_600_000;

export class WebApp {
  readonly #agent = new Agent({ keepAlive: true });

  private constructor(private readonly server: Launched) {}

  /** The app ends with the context. */
  static async start(context: Context, { name, wordsOf, folder, environment }: Program): Promise<WebApp> {
    const port = await freePort();
    const [command, ...words] = loadCommand([process.execPath, ...wordsOf(port)]);
    const all = { ...withoutHenge(), NODE_ENV: 'production', ...environment };
    const server = await launch({ name, command, words, port, folder, environment: all });
    const app = new WebApp(server);
    context.defer(() => {
      app.#agent.destroy();
      return server.stop();
    });
    return app;
  }

  get port(): number {
    return this.server.port;
  }

  /** The end of what the app has printed. */
  get output(): string {
    return this.server.output();
  }

  /** Resolves to the response's headers when its last byte has come. @throws Error unless the status is 200 */
  get(path: string, headers: Readonly<Record<string, string>> = {}): Promise<IncomingHttpHeaders> {
    const { name, port } = this.server;
    return new Promise((resolve, reject) => {
      get({ host: LOOPBACK, port, path, headers, agent: this.#agent }, (response) => {
        const { statusCode } = response;
        if (statusCode !== 200) reject(new Error(`${name} answered ${path} with ${statusCode}\n${this.output}`));
        response.on('error', reject).on('end', () => resolve(response.headers));
        response.resume();
      }).on('error', reject);
    });
  }

  /** Runs a loop of `visit`, which gets the number of its visitor. */
  async run(loop: Loop, visit: (visitor: number) => Promise<unknown>): Promise<Run> {
    const { name, pid } = this.server;
    const before = cpuSecondsOfThreads(pid);
    const result = await runLoop(name, loop, (lane) => visit(lane).then(() => 'hit'));
    return { ...result, cpuUsPerCall: ((cpuSecondsOfThreads(pid) - before) * 1e6) / result.calls };
  }
}
