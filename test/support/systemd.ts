/**
 * A separate systemd for tests. It runs in its own namespaces, on an overlay of this machine's files, and ends with the
 * test.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ROOT } from '../../bench/paths.js';

const BOOT = fileURLToPath(new URL('systemd.sh', import.meta.url));
const NAMESPACES = ['--mount', '--pid', '--fork', '--ipc', '--uts', '--cgroup', '--net', '--kill-child'];
const BOOT_MS_MAX = 30_000;

const mayUnshare = spawnSync('unshare', [...NAMESPACES, 'true']).status === 0;
export const maySystemd = mayUnshare && existsSync('/lib/systemd/systemd') && existsSync('/sys/fs/cgroup/systemd');
if (!maySystemd)
  console.warn('skipped: the systemd unit, because systemd is not installed or this process may not make namespaces');

export class TestSystemd implements Disposable {
  readonly #unshare: ChildProcess;
  #init = 0;

  private constructor() {
    this.#unshare = spawn('unshare', [...NAMESPACES, BOOT, ROOT, process.execPath], { stdio: 'ignore' });
  }

  /** Resolves when systemd has booted. */
  static async boot(): Promise<TestSystemd> {
    const systemd = new TestSystemd();
    const untilMs = performance.now() + BOOT_MS_MAX;
    while (!systemd.#hasBooted()) {
      if (performance.now() > untilMs) throw new Error('systemd does not boot');
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    systemd.ip('link set lo up');
    return systemd;
  }

  #hasBooted(): boolean {
    const { pid } = this.#unshare;
    this.#init = Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim());
    return this.#init > 0 && /running|degraded/.test(this.run('systemctl is-system-running'));
  }

  /** Changes the network inside. `ip` comes from outside, since the overlay may lack the folder that it is in. */
  ip(command: string): void {
    execFileSync('nsenter', ['-t', String(this.#init), '--net', 'ip', ...command.split(' ')]);
  }

  /** Runs a shell command inside, and returns its output, errors included. */
  run(command: string): string {
    const words = [
      '-t',
      String(this.#init),
      '--mount',
      '--pid',
      '--ipc',
      '--uts',
      '--cgroup',
      '--net',
      '--root',
      '--wd',
    ];
    const { stdout, stderr } = spawnSync('nsenter', [...words, 'sh', '-c', command], { encoding: 'utf8' });
    return `${stdout}${stderr}`.trim();
  }

  [Symbol.dispose](): void {
    if (this.#init > 0) process.kill(this.#init, 'SIGKILL');
    this.#unshare.kill('SIGKILL');
  }
}
