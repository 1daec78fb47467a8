/**
 * The names of the nodes that have run on a volume, one file for each. A running node keeps its file locked, which
 * other containers can see. The file records its own creation time, which no copy of it has.
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { loadAddon } from '../../store/index.js';
import { makeFolder } from '../../system/files.js';
import { isLikeContainerId } from '../config/container.js';

const NameRecord = z.object({ birth: z.string(), arena: z.string().optional() });
type NameRecord = Readonly<z.infer<typeof NameRecord>>;

/** `running`: another node holds the name. `copied`: the file comes from another volume. */
export type Claim = 'taken' | 'running' | 'copied';

export class NameFiles {
  readonly folder: string;

  /** `arena` is the file of the node that looks for a name. */
  constructor(
    parent: string,
    private readonly arena: string | undefined,
  ) {
    this.folder = join(parent, '.henge-names');
  }

  names(): string[] {
    return existsSync(this.folder) ? readdirSync(this.folder).filter(isLikeContainerId).sort() : [];
  }

  /** Whether the name belongs to an arena in another file. */
  hasOtherArena(name: string): boolean {
    const arena = this.#read(name)?.arena;
    return arena !== undefined && arena !== this.arena && existsSync(arena);
  }

  /** A name that is taken stays so until this process ends. */
  claim(name: string): Claim {
    makeFolder(this.folder);
    const descriptor = openSync(join(this.folder, name), 'a', 0o600);
    const birth = birthOf(descriptor);
    const isFree = loadAddon().lockFile(descriptor);
    if (!isFree || (this.#read(name)?.birth ?? birth) !== birth) {
      closeSync(descriptor);
      return isFree ? 'copied' : 'running';
    }
    ftruncateSync(descriptor);
    writeSync(descriptor, `${JSON.stringify({ birth, arena: this.arena } satisfies NameRecord)}\n`);
    return 'taken';
  }

  remove(name: string): void {
    rmSync(join(this.folder, name), { force: true });
  }

  #read(name: string): NameRecord | undefined {
    try {
      return NameRecord.safeParse(JSON.parse(readFileSync(join(this.folder, name), 'utf8'))).data;
    } catch {
      // The file is new, or a crash of the machine has emptied it.
      return undefined;
    }
  }
}

/** The inode's number serves where the file system records no creation time. */
function birthOf(descriptor: number): string {
  const { birthtimeNs, ino } = fstatSync(descriptor, { bigint: true });
  return birthtimeNs > 0n ? `${birthtimeNs} ns` : `inode ${ino}`;
}
