/**
 * What a node sees of a container, without an engine: the image's variables, a host name, and mounts. Other files and
 * the network are the machine's.
 */
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Daemon } from '../../rig/daemon.js';
import { SMALL } from '../../rig/node.js';
import { MAIN } from '../../rig/paths.js';

export const UNSHARE = ['unshare', ...(process.getuid?.() === 0 ? [] : ['--map-root-user']), '--mount', '--uts'];
export const NO_NAMESPACES = 'this process may not make mount and UTS namespaces';
export const hasNamespaces = spawnSync('env', [...UNSHARE, 'true']).status === 0;

export interface ContainerOptions {
  /** The folder that is mounted as the home folder. */
  readonly volume?: string;
  /** By default the beginning of the container's id, as engines choose it. */
  readonly hostname?: string;
  /** Shell commands that run before the node, such as further mounts. */
  readonly setUp?: string;
  readonly environment?: Readonly<Record<string, string>>;
  /** The `henge` command, by default today's. */
  readonly main?: string;
  /** Further arguments of `henge serve`. */
  readonly words?: readonly string[];
}

export class SmallContainer extends Daemon {
  readonly hostname: string;
  readonly #errors: string;

  /** Starts `henge serve`, with `folder`/home as its home folder. Does not wait until it is ready. */
  constructor(folder: string, options: ContainerOptions = {}) {
    super();
    const { volume, hostname, setUp = '', environment, main = MAIN, words = [] } = options;
    const id = randomBytes(32).toString('hex');
    const [own, home] = [join(folder, id), join(folder, 'home')];
    this.hostname = hostname ?? id.slice(0, 12);
    this.#errors = join(own, 'errors');
    for (const path of [own, home, volume ?? home]) mkdirSync(path, { recursive: true });
    writeFileSync(join(own, 'hostname'), this.hostname);
    const script = `hostname ${this.hostname}; mount --bind "$OWN/hostname" /etc/hostname
      ${volume === undefined ? '' : 'mount --bind "$VOLUME" "$HOME"'}
      ${setUp}
      exec "$@" 2>"$OWN/errors"`;
    const serve = [process.execPath, main, 'serve', '--listen=127.0.0.1:0', '--http=127.0.0.1:0', ...SMALL, ...words];
    const variables = { OWN: own, VOLUME: volume, HOME: home, HENGE_IN_CONTAINER: 'true', ...environment };
    this.spawn([...UNSHARE, 'sh', '-ec', script, 'sh', ...serve], variables);
  }

  /** Resolves to the node's name when it serves. */
  async name(): Promise<unknown> {
    await this.ready();
    return this.log.at(-1)?.node;
  }

  /** Resolves to the exit status and the message of a start that fails. */
  async refusal(): Promise<string> {
    const hasServed = await this.ready().then(
      () => true,
      () => false,
    );
    if (hasServed) return 'it serves';
    const fatal = this.log.find(({ event }) => event === 'fatal')?.msg ?? '';
    return `${await this.ended} ${fatal}${readFileSync(this.#errors, 'utf8')}`;
  }
}
