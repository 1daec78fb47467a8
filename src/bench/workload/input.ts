/** Reads the files that a workload consists of, never more than a given number of bytes. */
import { createReadStream, readFileSync, statSync } from 'node:fs';
import { pipeline, type Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { decodeText, utf16Of } from '../../system/text-files.js';
import { WorkloadError } from './workload.js';

export interface Head {
  readonly bytes: Buffer;
  /** The file goes on. */
  readonly isCut: boolean;
}

export function readWhole(file: string, bytesMax: number): string {
  try {
    if (statSync(file).size > bytesMax) throw new Error(`it is larger than ${bytesMax / 2 ** 20} MiB`);
    return decodeText(readFileSync(file));
  } catch (cause) {
    throw unreadable(file, cause);
  }
}

/** The start of a file, unpacked if its name ends in `.gz`. */
export async function readHead(file: string, bytesMax: number): Promise<Head> {
  const raw = createReadStream(file);
  // An error of either stream reaches the loop below.
  const stream: Readable = /\.gz$/i.test(file) ? pipeline(raw, createGunzip(), () => {}) : raw;
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of stream) {
      chunks.push(chunk);
      length += chunk.length;
      if (length > bytesMax) break;
    }
  } catch (cause) {
    throw unreadable(file, cause);
  }
  return { bytes: Buffer.concat(chunks, Math.min(length, bytesMax)), isCut: length > bytesMax };
}

/** The text, without the line that the cut went through. */
export function linesOf(file: string, { bytes, isCut }: Head): string {
  try {
    if (!isCut) return decodeText(bytes);
    // Half a character of UTF-8 would make all of the text look like Windows-1252.
    const end = utf16Of(bytes) ? bytes.length & ~1 : Math.max(bytes.lastIndexOf('\n'), bytes.lastIndexOf('\r')) + 1;
    const text = decodeText(bytes.subarray(0, end));
    return text.slice(0, text.lastIndexOf('\n') + 1);
  } catch (cause) {
    throw unreadable(file, cause);
  }
}

export const unreadable = (file: string, cause: unknown): WorkloadError =>
  new WorkloadError(file, undefined, `cannot be read: ${(cause as Error).message}`);
