/**
 * Says why a node does not use the arena in its file, before anything is overwritten.
 *
 * An arena that does not fit the registry is probably an operator's mistake. The node must start all the same: a
 * container may lose its registry at every restart, and keep its arena. So the file is set aside, where there is room
 * for that, and taken back when the node starts with the registry that it fits.
 */
import { realpath, rename, stat, statfs, writeFile } from 'node:fs/promises';
import { type ArenaFinding, type ArenaOptions, loadAddon } from '../../store/index.js';
import type { Logger } from '../log/log.js';

const MOVE = 'To keep the items, start with the old registry and secret, or move the cluster with henge registry move';

type Cause = NonNullable<ArenaFinding['cause']> | 'other-arena';

/** Causes with a cure leave the items intact. */
const CAUSES: Readonly<Record<Cause, { readonly why: string; readonly cure?: string }>> = {
  'other-cluster': { why: 'it was written with another registry or secret, or the registry was lost', cure: MOVE },
  'other-number': { why: 'the registry has another member number for this node', cure: MOVE },
  'later-epoch': {
    why: 'it has a later epoch than the registry, which is probably an old copy',
    cure: 'To keep the items, start with the current registry; henge registry move takes a cluster to another one',
  },
  'other-arena': { why: 'it was written with a copy of this registry, which knows an earlier arena', cure: MOVE },
  'old-copy': { why: 'it is an old copy: the node has run with another arena since' },
  unclean: { why: 'the machine restarted while it was open, so some of its pages may be missing' },
};

/** The first file that is set aside stays, so a second mistake does not destroy it. Later ones replace each other. */
const ASIDE_SUFFIXES = ['.aside', '.aside2'] as const;
/** tmpfs and ramfs, as statfs(2) names them. */
const IN_MEMORY_FILE_SYSTEMS = [0x01021994, 0x858458f6];
/** Room that must be left beside the new arena, as a share of its size. */
const SPARE_SHARE = 0.25;
/** Where files take memory, the node's processes need theirs too. */
const PROCESS_BYTES = 512 * 2 ** 20;

/** `incarnation` is the one in the node's member record. */
type FileOptions = ArenaOptions & { readonly file: string; readonly incarnation: string };

/** Afterwards the file is usable, empty, or logged as discarded. Files that the node refuses stay as they are. */
export async function clearUnusableArena(given: FileOptions, log: Logger): Promise<void> {
  const options = { ...given, file: await realpath(given.file).catch(() => given.file) };
  const { file } = options;
  const { isUsable, items, ...found } = await loadAddon().examineLater(options);
  const isRefused = !isUsable && found.cause === undefined && (await sizeOf(file)) > 0;
  if (isRefused || (isUsable && found.incarnation === options.incarnation)) return;
  const own = await findAside(options);
  const cause = found.cause ?? (isUsable && own !== undefined ? 'other-arena' : undefined);
  if (cause !== undefined) await giveUp(options, { cause, items, own }, log);
  if (own === undefined) return;
  await rename(own, file);
  log.info({ event: 'arena-taken-back', file, aside: own }, `${own} fits this cluster, and is the arena again`);
}

async function giveUp(
  options: FileOptions,
  {
    cause,
    items,
    own,
  }: { readonly cause: Cause; readonly items: number | undefined; readonly own: string | undefined },
  log: Logger,
): Promise<void> {
  const { file } = options;
  const { why, cure } = CAUSES[cause];
  const details = { file, cause, items };
  const arena = `the arena ${file}${items === undefined ? '' : ` with ${items} items`}`;
  const outcome = cure === undefined || items === 0 ? undefined : await setAside(options, own);
  if (outcome === undefined) {
    log.warn({ event: 'arena-discarded', ...details }, `${arena} is discarded: ${why}`);
  } else if (outcome instanceof Error) {
    log.error(
      { event: 'arena-discarded', ...details },
      `${arena} is discarded: ${why}. It cannot be set aside: ${outcome.message}. ` +
        'To change the registry and keep the items, use henge registry move',
    );
  } else {
    log.warn(
      { event: 'arena-set-aside', ...details, ...outcome },
      `${arena} is not used: ${why}. It is kept as ${outcome.aside}` +
        `${outcome.isReplacing ? ', in place of an earlier one' : ''}. ${cure}. Otherwise delete that file`,
    );
  }
}

/** A file that was set aside, that the node can use, and that the registry knows it by. */
async function findAside(options: FileOptions): Promise<string | undefined> {
  for (const suffix of ASIDE_SUFFIXES) {
    const file = options.file + suffix;
    const { isUsable, incarnation } = await loadAddon().examineLater({ ...options, file });
    if (isUsable && incarnation === options.incarnation) return file;
  }
  return undefined;
}

/** `own` is about to take the file's place, so it must not be replaced, and no room is needed. */
async function setAside(
  { file, bytes }: FileOptions,
  own: string | undefined,
): Promise<{ readonly aside: string; readonly isReplacing: boolean } | Error> {
  const [first, second] = [file + ASIDE_SUFFIXES[0], file + ASIDE_SUFFIXES[1]];
  const aside = own === second || (await sizeOf(first)) === 0 ? first : second;
  const isReplacing = (await sizeOf(aside)) > 0;
  try {
    if (own === undefined && !isReplacing && !(await hasRoom(file, bytes))) {
      return new Error('there is no room for a second file');
    }
    await rename(file, aside);
    // A symbolic link to the file stays valid.
    await writeFile(file, '', { mode: 0o600, flag: 'a' });
    return { aside, isReplacing };
  } catch (error) {
    // The file may be a mount point, or in a folder that the node cannot change.
    return error as Error;
  }
}

async function hasRoom(file: string, arenaBytes: number): Promise<boolean> {
  const { type, bavail, bsize } = await statfs(file);
  const bytes = arenaBytes * (1 + SPARE_SHARE);
  const fitsMemory = !IN_MEMORY_FILE_SYSTEMS.includes(type) || process.availableMemory() >= bytes + PROCESS_BYTES;
  return fitsMemory && bavail * bsize >= bytes;
}

/** 0: the file is missing or empty. */
const sizeOf = async (path: string): Promise<number> => (await stat(path).catch(() => undefined))?.size ?? 0;
