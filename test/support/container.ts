/** Runs an image of image.ts as an engine would: as process 1, on an overlay of its files, on a host of its own. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { Host } from '../../rig/network/index.js';
import type { Image } from './image.js';

const OVERLAY = `mount -t tmpfs tmpfs /mnt; mkdir /mnt/upper /mnt/work /mnt/root
  mount -t overlay overlay -o lowerdir=.,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root; cd /mnt/root`;

export interface RunOptions {
  readonly words?: readonly string[];
  /** UID:GID */
  readonly user?: string;
  readonly env?: Readonly<Record<string, string>>;
}

export class Container implements AsyncDisposable {
  output = '';
  readonly #unshare: ChildProcess;
  readonly #ended: Promise<unknown[]>;
  readonly #user: string;
  readonly #env: NodeJS.ProcessEnv;

  constructor(
    private readonly image: Image,
    readonly host: Host,
    { words = image.commands.CMD ?? [], user = image.user, env }: RunOptions,
  ) {
    this.#user = user;
    this.#env = { ...image.env, ...env };
    const isolated = ['unshare', '--mount', '--pid', '--ipc', '--fork'];
    const mounted = ['sh', '-ec', `${OVERLAY}; ${image.mounts}; exec "$@"`, 'sh'];
    const inside = ['chroot', `--userspec=${user}`, '.', ...(image.commands.ENTRYPOINT ?? []), ...words];
    this.#unshare = spawn('env', [...host.launcher, ...isolated, ...mounted, ...inside], {
      cwd: image.root,
      env: this.#env,
    });
    this.#ended = once(this.#unshare, 'close');
    for (const stream of [this.#unshare.stdout, this.#unshare.stderr]) {
      stream?.on('data', (bytes) => {
        this.output += bytes;
      });
    }
  }

  checkHealth(): Promise<{ readonly isHealthy: boolean; readonly output: string }> {
    const [uid, gid] = this.#user.split(':');
    const inside = [
      `--target=${this.#pid}`,
      '--mount',
      '--pid',
      '--net',
      '--root',
      '--wd',
      `--setuid=${uid}`,
      `--setgid=${gid}`,
    ];
    return new Promise((resolve) =>
      execFile(
        'nsenter',
        [...inside, ...(this.image.commands.HEALTHCHECK ?? ['false'])],
        { env: this.#env },
        (error, stdout, stderr) => resolve({ isHealthy: error === null, output: stdout + stderr }),
      ),
    );
  }

  signal(name: NodeJS.Signals): void {
    const pid = this.#unshare.exitCode === null && this.#unshare.signalCode === null ? this.#pid : 0;
    if (pid > 0) process.kill(pid, name);
  }

  /** Makes the node hang. It is the child of the image's init. */
  pauseNode(): void {
    process.kill(Number.parseInt(readFileSync(`/proc/${this.#pid}/task/${this.#pid}/children`, 'utf8'), 10), 'SIGSTOP');
  }

  async exitStatus(): Promise<unknown> {
    return (await this.#ended)[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.signal('SIGKILL');
    await this.#ended;
  }

  /** Process 1, as this process sees it. 0 if it has ended. */
  get #pid(): number {
    const { pid } = this.#unshare;
    return Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'));
  }
}
