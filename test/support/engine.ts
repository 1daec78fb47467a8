/**
 * A machine with the command `docker`, which is Podman and Docker's Compose. Its bridges, firewall rules and published
 * ports are in a network namespace that has no way out, and its mounts in a mount namespace.
 */
import { join } from 'node:path';
import { vi } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { type Keeper, startKeeper } from '../../rig/network/keeper.js';
import { makeNamespace } from '../../rig/network/namespace.js';
import { ROOT } from '../../rig/paths.js';
import { PODMAN_VARIABLES } from './engine-image.js';
import { Terminal } from './terminal.js';

export const COMPOSE = join(ROOT, 'node_modules/.cache/compose/bin/docker-compose');
const START_MS_MAX = 60_000;

/** Removes all containers when its input ends, and at first those of a run that was killed. */
const SERVE = `
  clear() { podman rm --all --force --time 0; podman volume rm --all --force; podman network prune --force; }
  mkdir -p /run/containers; mount -t tmpfs tmpfs /run/containers
  mount --make-rshared /
  ip link set lo up
  clear >/dev/null
  podman system service --time 0 "$1" >/dev/null 2>&1 &
  echo ready
  read -r _
  clear >/dev/null 2>&1
  kill $!`;

/** Compose cannot build in this network. It gets the image that engine-image.ts has built from the same file. */
const DOCKER = `
  [ "$1" = compose ] || exec podman "$@"
  shift
  for word; do shift; [ "$word" = --build ] && word=--no-build; set -- "$@" "$word"; done
  exec '${COMPOSE}' "$@"`;

export class Engine implements AsyncDisposable {
  private constructor(
    readonly terminal: Terminal,
    private readonly keepers: readonly Keeper[],
    private readonly folder: Disposable,
  ) {}

  static async start(): Promise<Engine> {
    const folder = scratch();
    const socket = `unix://${folder.path}/api.sock`;
    const settings = Object.entries(PODMAN_VARIABLES).map((pair) => pair.join('='));
    const network = await makeNamespace();
    const serve = [...network.launcher, 'unshare', '--mount', 'sh', '-c', SERVE, 'sh', socket];
    const keeper = await startKeeper('env', ...settings, ...serve);
    const launcher = ['nsenter', `--target=${keeper.pid}`, '--net', '--mount', `--wd=${ROOT}`];
    const terminal = new Terminal(launcher, folder.path, { ...PODMAN_VARIABLES, DOCKER_HOST: socket });
    terminal.install('docker', DOCKER);
    await vi.waitFor(() => terminal.run('docker compose ls'), START_MS_MAX);
    return new Engine(terminal, [keeper, network], folder);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const keeper of this.keepers) await keeper.release();
    this.folder[Symbol.dispose]();
  }
}
