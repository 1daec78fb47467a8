/** A real Next.js app for tests: examples/next with the routes of test/adapters/next, and the server of its data. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { cp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { vi } from 'vitest';
import { ROOT } from '../../bench/paths.js';
import { withoutHenge } from '../../bench/targets/daemon.js';
import { freePort } from '../../bench/targets/process.js';

/** Within the repository, because Turbopack follows no link to packages outside its root. */
export const APP = join(ROOT, 'dist-next');
const NEXT = join(ROOT, 'node_modules/next/dist/bin/next');
const ENV = { ...withoutHenge(), NODE_ENV: 'production', NEXT_TELEMETRY_DISABLED: '1', NO_COLOR: '1' };
export const PATIENCE = { timeout: 30_000, interval: 50 };

const CONFIG = `import example from './example.config.mjs';
export default { ...example, output: 'standalone', images: { customCacheHandler: true } };`;

/** Runs `next build`, and resolves to its output. */
export async function buildApp(variables: NodeJS.ProcessEnv): Promise<string> {
  await promisify(execFile)(process.execPath, [join(ROOT, 'scripts/client.mjs')]);
  await rm(APP, { recursive: true, force: true });
  const copies = {
    'examples/next/app': 'app',
    'examples/next/package.json': 'package.json',
    'examples/next/next.config.mjs': 'example.config.mjs',
    'test/adapters/next': '.',
    'docs/dashboard.png': 'public/picture.png',
    'dist-client': 'node_modules/henge/dist-client',
    'package.json': 'node_modules/henge/package.json',
  };
  for (const [from, to] of Object.entries(copies)) await cp(join(ROOT, from), join(APP, to), { recursive: true });
  await writeFile(join(APP, 'next.config.mjs'), CONFIG);
  const options = { cwd: APP, env: { ...ENV, ...variables } };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [NEXT, 'build'], options);
  return stdout + stderr;
}

export class Instance implements AsyncDisposable {
  readonly url: string;
  /** Everything that the server has printed. */
  output = '';
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;

  private constructor(words: readonly string[], cwd: string, port: number, variables: NodeJS.ProcessEnv) {
    this.url = `http://127.0.0.1:${port}`;
    const env = { ...ENV, HOSTNAME: '127.0.0.1', PORT: String(port), ...variables };
    this.#child = spawn(process.execPath, words, { cwd, env });
    const kill = () => this.#child.kill('SIGKILL');
    process.once('exit', kill);
    this.#closed = once(this.#child, 'close').then(() => process.off('exit', kill));
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on('data', (bytes: Buffer) => {
        this.output += bytes.toString();
      });
    }
  }

  /** Runs `next start`, or the standalone server in the given folder. */
  static async start(variables: NodeJS.ProcessEnv, standalone?: string): Promise<Instance> {
    const words = standalone ? ['server.js'] : [NEXT, 'start', '-H', '127.0.0.1'];
    const instance = new Instance(words, standalone ?? APP, await freePort(), variables);
    await vi.waitFor(() => instance.text('/edge'), PATIENCE);
    return instance;
  }

  /** The lines that the adapter has logged. */
  get notices(): string[] {
    return this.output.split('\n').filter((line) => line.startsWith('henge/next:'));
  }

  /** @throws Error unless the status is 200 */
  async text(path: string, init?: RequestInit): Promise<string> {
    const response = await fetch(this.url + path, init);
    const text = await response.text();
    if (response.status !== 200) throw new Error(`${path} answered ${response.status}:\n${this.output}`);
    return text;
  }

  /** The number of the load whose data the path shows. */
  async load(path: string): Promise<number> {
    return Number(/load-(\d+)/.exec(await this.text(path))?.[1]);
  }

  async invalidate(what: { path: string; type?: string } | { tag: string; profile?: string }): Promise<void> {
    await this.text('/invalidate', { method: 'POST', body: JSON.stringify(what) });
  }

  /** Stops the server gracefully, so that it can log its last lines. */
  async stop(): Promise<void> {
    this.#child.kill('SIGTERM');
    await this.#closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }
}

/** 3 MB of text that compression cannot bring below a node's limit for values. */
export const largeText = (): string =>
  createHash('shake256', { outputLength: 2_250_000 }).update('page').digest('base64url');

/** Answers /NAME with `load-N`, where N counts the requests for that name. */
export class Origin implements AsyncDisposable {
  url = '';
  readonly #loads = new Map<string, number>();
  readonly #holds = new Map<string, Promise<void>>();
  readonly #server = createServer(async (request, response) => {
    const name = String(request.url).slice(1);
    const count = this.loads(name) + 1;
    this.#loads.set(name, count);
    await this.#holds.get(name);
    response.statusCode = name.startsWith('failing') ? 503 : 200;
    response.end(`load-${count} ${name.startsWith('large') ? largeText() : ''}`);
  });

  async listen(): Promise<void> {
    const port = await freePort();
    await once(this.#server.listen(port, '127.0.0.1'), 'listening');
    this.url = `http://127.0.0.1:${port}`;
  }

  loads(name: string): number {
    return this.#loads.get(name) ?? 0;
  }

  /** Holds the responses for a name back until the returned function is called. */
  hold(name: string): () => void {
    let release = () => {};
    this.#holds.set(name, new Promise((resolve) => (release = resolve)));
    return release;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), 'close');
  }
}
