/**
 * A separate systemd for tests. It runs in its own namespaces, on an overlay of this machine's files, and ends with the
 * test.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Host } from '../../rig/network/index.js';
import { ROOT } from '../../rig/paths.js';

const BOOT = fileURLToPath(new URL('systemd.sh', import.meta.url));
const NAMESPACES = ['--mount', '--pid', '--fork', '--ipc', '--uts', '--cgroup', '--kill-child'];
const BOOT_MS_MAX = 30_000;

const HIERARCHIES = '/sys/fs/cgroup';
const GROUPS_TYPE = existsSync(`${HIERARCHIES}/cgroup.controllers`) ? 'cgroup2' : 'cgroup';
const PARENT_GROUPS = GROUPS_TYPE === 'cgroup2' ? [HIERARCHIES] : ownGroupsOfV1();

/** systemd mounts every hierarchy, even `unified` beside its own, and makes groups for each service in some. */
function ownGroupsOfV1(): string[] {
  if (!existsSync(`${HIERARCHIES}/systemd`)) return [];
  return [...readFileSync('/proc/self/cgroup', 'utf8').matchAll(/^\d+:(?:name=)?([^:]*):(.*)$/gm)]
    .map(([, name, path]) => ({ name: name || 'unified', path }))
    .filter(({ name }) => ['systemd', 'unified', 'devices', 'memory', 'pids'].includes(name))
    .map(({ name, path }) => `${HIERARCHIES}/${name}${path}`)
    .filter((group) => existsSync(group));
}

const isWritable = (path: string) => spawnSync('test', ['-w', path]).status === 0;
const mayMakeGroups = PARENT_GROUPS.length > 0 && PARENT_GROUPS.every(isWritable);
const mayUnshare = spawnSync('unshare', [...NAMESPACES, '--net', 'true']).status === 0;
export const maySystemd = mayUnshare && existsSync('/lib/systemd/systemd') && mayMakeGroups;
if (!maySystemd)
  console.warn('skipped: the systemd unit, because it needs systemd, and the right to make namespaces and cgroups');

export class TestSystemd implements AsyncDisposable {
  readonly #unshare: ChildProcess;
  #init = 0;

  /** Without control groups of its own, each systemd would take the services of the others for its own. */
  readonly #groups = PARENT_GROUPS.map((parent) => mkdtempSync(`${parent}/henge-`));

  private constructor({ launcher }: Host) {
    const words = [...launcher, 'unshare', ...NAMESPACES, BOOT, ROOT, process.execPath, GROUPS_TYPE];
    const inGroups = [...this.#groups.map((group) => `echo $$ >'${group}/cgroup.procs'`), 'exec "$@"'].join(' && ');
    this.#unshare = spawn('sh', ['-c', inGroups, 'sh', ...words], { stdio: 'ignore' });
  }

  /** Resolves when systemd has booted on the host. */
  static async boot(host: Host): Promise<TestSystemd> {
    const systemd = new TestSystemd(host);
    const untilMs = performance.now() + BOOT_MS_MAX;
    while (!systemd.#hasBooted()) {
      if (performance.now() > untilMs) throw new Error('systemd does not boot');
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    return systemd;
  }

  #hasBooted(): boolean {
    const { pid } = this.#unshare;
    this.#init = Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim());
    // Until systemd runs, the root is still this machine's own.
    if (this.#init === 0 || readFileSync(`/proc/${this.#init}/comm`, 'utf8') !== 'systemd\n') return false;
    return /running|degraded/.test(this.run('systemctl is-system-running'));
  }

  /** The command that runs its further arguments inside. */
  get entry(): readonly string[] {
    const shared = ['--mount', '--pid', '--ipc', '--uts', '--cgroup', '--net', '--root', '--wd'];
    return ['nsenter', '-t', String(this.#init), ...shared];
  }

  /** Runs a shell command inside, and returns its output, errors included. */
  run(command: string, input?: Buffer): string {
    const { stdout, stderr } = spawnSync('env', [...this.entry, 'sh', '-c', command], { encoding: 'utf8', input });
    return `${stdout}${stderr}`.trim();
  }

  /** Ends all processes at once, as when a machine loses power. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#unshare.exitCode === null && this.#unshare.signalCode === null) {
      const ended = once(this.#unshare, 'exit');
      // unshare ends after systemd, and systemd after all other processes of its namespace.
      process.kill(this.#init, 'SIGKILL');
      await ended;
    }
    spawnSync('find', [...this.#groups, '-depth', '-type', 'd', '-delete']);
  }
}
