/** Makes folders, and replaces files. */
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  realpathSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';

/**
 * Makes a folder for this user alone, and those above it, as far as they are missing. The `recursive` of node:fs would
 * never end where the system lets nobody make a folder, as in /proc.
 */
export function makeFolder(path: string): void {
  const above = dirname(path);
  if (!existsSync(above)) makeFolder(above);
  try {
    mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
}

/** Replaces a file in one step: readers see the old content or the new one, never a part. */
export function replaceFile(path: string, content: string, mode = 0o600): void {
  writeFileSync(`${path}.new`, content, { mode });
  renameSync(`${path}.new`, path);
}

/** Like `replaceFile`, but keeps links, mode and owner, so that a node can still read a file that root has changed. */
export function rewriteFile(path: string, content: string): void {
  const before = statSync(path, { throwIfNoEntry: false });
  const target = before ? realpathSync(path) : path;
  const draft = `${target}.new`;
  writeFileSync(draft, content, { mode: 0o600 });
  if (before && process.getuid?.() === 0) chownSync(draft, before.uid, before.gid);
  // The mode must not open the file to another group.
  if (before?.gid === statSync(draft).gid) chmodSync(draft, before.mode);
  renameSync(draft, target);
}
