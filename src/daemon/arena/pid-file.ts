/**
 * The pid file tells the next daemon of this node which processes serve, on which port, and with
 * which memory. It is next to the registry's records, or in the user's folder for temporary files if the registry is
 * not a folder. Its reader checks it against /proc. A node without a writable temporary folder runs without it.
 */
import { createHash } from 'node:crypto';
import { readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { makeFolder, replaceFile } from '../../system/files.js';
import { bootId, ProcessMark, processMark } from '../../system/processes.js';
import { type Config, ConfigError } from '../config/config.js';
import type { Ports } from '../config/ports.js';
import { parseRegistryLocation } from '../config/registry-location.js';

const PidRecord = z.object({
  cluster: z.string(),
  incarnation: z.string(),
  bootId: z.string(),
  /** The data port, as it was bound. */
  port: z.int(),
  redisPort: z.int().optional(),
  redisClusterPort: z.int().optional(),
  /** The settings that the memory was made for. A daemon with other settings cannot use it. */
  memory: z.int(),
  maxValue: z.int(),
  arena: z.string().optional(),
  /** Nobody compares it, but 0.7.0 ignores a file without it. */
  rf: z.int(),
  primary: ProcessMark,
  workers: z.array(ProcessMark),
});
export type PidRecord = Readonly<z.infer<typeof PidRecord>>;

export function pidRecordOf(
  { memory, maxValue, rf, arena }: Config,
  node: Pick<PidRecord, 'cluster' | 'incarnation' | keyof Ports> & { readonly workers: readonly number[] },
): PidRecord {
  const primary = processMark(process.pid);
  if (primary === undefined) throw new Error('/proc does not show this process');
  const workers = node.workers.flatMap((pid) => processMark(pid) ?? []);
  return { memory, maxValue, rf, arena, ...node, bootId: bootId(), primary, workers };
}

export class PidFile {
  readonly path: string;
  /** Why the folder could not be made. It is then never used, because another user may make it later. */
  readonly #obstacle: Error | undefined;

  constructor({ name, registry }: Pick<Config, 'name' | 'registry'>) {
    const { folder, obstacle } = folderFor(registry);
    this.path = join(folder, `${name}.json`);
    this.#obstacle = obstacle;
  }

  /** The path for ipc/loss-spool.ts, which shares the folder. */
  get lossSpool(): string | undefined {
    return this.#obstacle ? undefined : `${this.path}.losses`;
  }

  /** Undefined when there is none, or none that this release can read. */
  read(): PidRecord | undefined {
    if (this.#obstacle) return undefined;
    try {
      return PidRecord.safeParse(JSON.parse(readFileSync(this.path, 'utf8'))).data;
    } catch {
      // Missing, or cut off by a crash of the machine, which no process outlived.
      return undefined;
    }
  }

  write(record: PidRecord): void {
    if (this.#obstacle) throw this.#obstacle;
    // The registry's folder may have been removed.
    makeFolder(dirname(this.path));
    replaceFile(this.path, `${JSON.stringify(record, undefined, 2)}\n`);
  }

  remove(): void {
    if (this.#obstacle) return;
    try {
      rmSync(this.path, { force: true });
    } catch {
      // The folder is read-only. The file does no harm, because its processes are gone when it is read.
    }
  }
}

function folderFor(registry: string): { readonly folder: string; readonly obstacle?: Error } {
  const location = parseRegistryLocation(registry);
  if (location.kind === 'directory') {
    try {
      return { folder: made(join(location.path, '.nodes')) };
    } catch (cause) {
      const { code, message } = cause as NodeJS.ErrnoException;
      throw new ConfigError(`--registry ${registry}: ${message}${code === 'EROFS' ? adviceFor(location.path) : ''}`);
    }
  }
  const user = process.getuid?.() ?? 0;
  // Outside pods, one name may mean clusters in several namespaces.
  const account = location.kind === 'kubernetes' ? (process.env.HENGE_KUBERNETES_ACCOUNT ?? '') : '';
  const digest = createHash('sha256')
    .update(registry + account)
    .digest('hex')
    .slice(0, 16);
  const above = join(process.env.XDG_RUNTIME_DIR || tmpdir(), `henge-${user}`);
  try {
    return { folder: made(join(made(above), digest)) };
  } catch (error) {
    if (error instanceof ConfigError) throw error;
    return { folder: join(above, digest), obstacle: error as Error };
  }
}

/** For a registry on a read-only file system, as in a container with --read-only. */
function adviceFor(folder: string): string {
  const home = process.env.HOME;
  return `; mount a volume or a tmpfs at ${home && folder.startsWith(`${home}/`) ? home : folder}`;
}

/** Makes the folder. The folder above may be open to everybody, so another user may have made it first. */
function made(folder: string): string {
  makeFolder(folder);
  const { uid, mode } = statSync(folder);
  if (uid !== process.getuid?.() || (mode & 0o022) !== 0) {
    throw new ConfigError(`${folder} is for a file about this node's processes, but other users may write there`);
  }
  return folder;
}
