/** A user's shell on a machine that a test has made. It runs the manual's commands, and an app beside them. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { withoutHenge } from '../../rig/daemon.js';
import { MAIN, ROOT } from '../../rig/paths.js';

const WRITER = join(ROOT, 'dist-test/test/programs/quorum-writer.js');

export interface Writes {
  readonly acknowledged: number;
  /** The errors of writes that were not acknowledged. */
  readonly failures: readonly string[];
  /** Keys of acknowledged writes that are missing at the end. */
  readonly lost: readonly string[];
}

export class Terminal {
  readonly #options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv };

  /** `launcher` enters the machine. Commands run in the root of the clone, and find programs in `home`/bin first. */
  constructor(
    private readonly launcher: readonly string[],
    readonly home: string,
    variables: NodeJS.ProcessEnv,
  ) {
    const PATH = [join(home, 'bin'), dirname(process.execPath), variables.PATH ?? process.env.PATH].join(':');
    this.#options = { cwd: ROOT, env: { ...withoutHenge(), ...variables, HOME: home, PATH } };
    this.install('henge', `exec node '${MAIN}' "$@"`);
  }

  install(command: string, script: string): void {
    mkdirSync(join(this.home, 'bin'), { recursive: true });
    writeFileSync(join(this.home, 'bin', command), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  /** Resolves to the standard output. @throws unless all commands succeed */
  async run(...lines: readonly string[]): Promise<string> {
    try {
      return (await promisify(execFile)('env', this.#words(lines), this.#options)).stdout.trim();
    } catch (error) {
      const { message, stdout } = error as Error & { readonly stdout: string };
      throw new Error(`${message}${stdout}`);
    }
  }

  /** Lets an app write at `quorum` before, during and after `meanwhile`. `exports` set its HENGE_ variables. */
  async writeDuring(exports: readonly string[], meanwhile: () => Promise<unknown>): Promise<Writes> {
    const words = this.#words([...exports, `exec node '${WRITER}'`]);
    const app = spawn('env', words, { ...this.#options, stdio: ['pipe', 'pipe', 'inherit'] });
    const ended = once(app, 'exit');
    const lines = createInterface(app.stdout)[Symbol.asyncIterator]();
    try {
      if ((await lines.next()).done) throw new Error('the app has ended before its first writes');
      await meanwhile();
      app.stdin.end();
      return JSON.parse((await lines.next()).value ?? 'null');
    } finally {
      app.kill('SIGKILL');
      await ended;
    }
  }

  #words(lines: readonly string[]): string[] {
    return [...this.launcher, 'bash', '-eo', 'pipefail', '-c', lines.join('\n')];
  }
}
