/** What a node can tell about the container that it runs in: whose choice its host name is, and where volumes are. */
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname } from 'node:path';

const IN_MEMORY_TYPES = ['tmpfs', 'ramfs'];

interface Mount {
  /** The mounted file or folder, as a path within its file system. */
  readonly source: string;
  readonly point: string;
  readonly type: string;
}

/** The image sets this variable. */
export const isInContainer = (environment: Readonly<Record<string, string | undefined>>): boolean =>
  environment.HENGE_IN_CONTAINER === 'true';

/** Engines name a container by the first 12 digits of its id, unless the user chooses a host name. */
export const isLikeContainerId = (name: string): boolean => /^[\da-f]{12}$/.test(name);

/** Whether the next container will have another host name. Engines keep /etc/hostname in a folder named by the id. */
export function hasIdAsHostname(): boolean {
  const name = hostname();
  const isFromIdFolder = ({ point, source }: Mount): boolean => point === '/etc/hostname' && source.includes(name);
  return isLikeContainerId(name) && mounts().some(isFromIdFolder);
}

/** The mount point of the volume that holds `path`, which need not exist. Undefined: it ends with the container. */
export function volumeOf(path: string): string | undefined {
  if (!existsSync(path)) return volumeOf(dirname(path));
  const real = `${realpathSync(path)}/`;
  // A later mount hides earlier ones.
  const mount = mounts().findLast(({ point }) => point !== '/' && real.startsWith(`${point}/`));
  return mount === undefined || IN_MEMORY_TYPES.includes(mount.type) ? undefined : mount.point;
}

/** proc_pid_mountinfo(5) has the format. */
function mounts(): Mount[] {
  const unescaped = (field: string): string =>
    field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  const lines = readFileSync('/proc/self/mountinfo', 'utf8').trim().split('\n');
  return lines.map((line) => {
    const fields = line.split(' ').map(unescaped);
    return { source: fields[3] ?? '', point: fields[4] ?? '', type: fields[fields.indexOf('-') + 1] ?? '' };
  });
}
