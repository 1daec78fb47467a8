/**
 * Reads text files as editors and shells save them: UTF-8 with or without a byte order mark, UTF-16 in both byte orders
 * (Windows PowerShell's `>`), or Windows-1252, with any kind of line end.
 */
import { isUtf8 } from 'node:buffer';
import { type BigIntStats, closeSync, createReadStream, openSync, readSync, statSync } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';

/** The characters of Windows-1252's bytes 0x80 to 0x9f. Node 20's TextDecoder reads them as Latin-1. */
const WINDOWS_1252 = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ';

/** Far more than any file of settings. It ends the reading of a log or a device that was named by mistake. */
const FILE_BYTES_MAX = 16 * 2 ** 20;
const BLOCK_BYTES = 65_536;
const NOT_REGULAR = 'it is not a regular file';
const UNREADABLE = 'unreadable';

/** @throws Error if the file cannot be read, is too long, or is not text */
export const readText = (path: string, bytesMax?: number): string => decodeText(readBounded(path, bytesMax));

/** For a file that a running node reads again. A pipe in its place would block the node. @throws Error */
export function readWatched(path: string, bytesMax: number): Buffer {
  if (!statSync(path).isFile()) throw new Error(NOT_REGULAR);
  return readBounded(path, bytesMax);
}

/** The same for a regular look. A disk that hangs must not block the event loop, and so the node's lease. */
export async function readWatchedAsync(path: string, bytesMax: number): Promise<Buffer> {
  if (!(await stat(path)).isFile()) throw new Error(NOT_REGULAR);
  const bytes = await buffer(createReadStream(path, { end: bytesMax }));
  if (bytes.length > bytesMax) throw new TooLongError(bytesMax);
  return bytes;
}

/** Changes when a file is written, replaced or removed, or gets other permissions. */
export const stampOf = (...paths: readonly string[]): string => paths.map(stampOfOne).join();

/** Whether the files' stamp is another. If so, their disk has just responded. Never blocks, and never rejects. */
export async function haveChanged(paths: readonly string[], stamp: string | undefined): Promise<boolean> {
  const stamps: string[] = [];
  // One by one, so that only one thread waits.
  for (const path of paths) stamps.push(await stat(path, { bigint: true }).then(stampIn, () => UNREADABLE));
  if (stamps.join() === stamp) return false;
  for (const path of paths) await awaitDisk(path);
  return true;
}

/** Lets another thread wait for the file's disk. The kernel may know attributes without it, so this reads a block. */
export async function awaitDisk(path: string): Promise<void> {
  try {
    if (!(await stat(path)).isFile()) return;
    await using file = await open(path);
    await file.read();
  } catch {
    // The caller's own read reports it.
  }
}

const stampIn = ({ ino, ctimeNs, size }: BigIntStats): string => `${ino} ${ctimeNs} ${size}`;

function stampOfOne(path: string): string {
  try {
    return stampIn(statSync(path, { bigint: true }));
  } catch {
    return UNREADABLE;
  }
}

/** Counts while it reads, since a pipe has no size. @throws Error */
function readBounded(path: string, bytesMax = FILE_BYTES_MAX): Buffer {
  const descriptor = openSync(path, 'r');
  try {
    const blocks: Buffer[] = [];
    const block = Buffer.allocUnsafe(BLOCK_BYTES);
    for (let total = 0; total <= bytesMax; ) {
      const count = readSync(descriptor, block);
      if (count === 0) return Buffer.concat(blocks);
      blocks.push(Buffer.from(block.subarray(0, count)));
      total += count;
    }
    throw new TooLongError(bytesMax);
  } finally {
    closeSync(descriptor);
  }
}

export class TooLongError extends Error {
  constructor(bytesMax: number) {
    super(`it is longer than ${bytesMax < 2 ** 20 ? `${bytesMax / 1_024} KiB` : `${bytesMax / 2 ** 20} MiB`}`);
  }
}

/** The text with `\n` as its line end. Byte order marks are dropped, also those of files that were concatenated. */
export function decodeText(bytes: Buffer): string {
  const text = decode(bytes);
  if (text.includes('\0')) throw new Error('it is not text in UTF-8, UTF-16 or Windows-1252; save it as UTF-8');
  return text.replace(/^\uFEFF+/gm, '').replace(/\r+\n|\r/g, '\n');
}

/** Without a byte order mark, UTF-16 shows in the zero byte of its first character. */
export function utf16Of([first, second]: Buffer): 'utf-16le' | 'utf-16be' | undefined {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  return (first === 0xfe && second === 0xff) || (first === 0 && second !== 0) ? 'utf-16be' : undefined;
}

function decode(bytes: Buffer): string {
  const order = utf16Of(bytes);
  if (order !== undefined) {
    if (bytes.length % 2 !== 0) throw new Error('it begins as UTF-16, but is cut off or mixed; save it as UTF-8');
    return (order === 'utf-16le' ? bytes : Buffer.from(bytes).swap16()).toString('utf16le');
  }
  if (isUtf8(bytes)) return bytes.toString('utf8');
  const latin1 = bytes.toString('latin1');
  if (latin1.startsWith('\xef\xbb\xbf')) throw new Error('it begins as UTF-8, but has other bytes; save it as UTF-8');
  return latin1.replace(/[\x80-\x9f]/g, (byte) => WINDOWS_1252.charAt(byte.charCodeAt(0) - 0x80));
}
