/** Large values for tests. They are compared by digest, so that a failure does not print megabytes. */
import { createCipheriv, createHash } from 'node:crypto';

export const MIB = 1_048_576;

/** Bytes that do not compress, and depend only on the seed. */
export const noise = (bytes: number, seed = 0): Buffer =>
  createCipheriv('aes-128-ctr', Buffer.alloc(16, seed), Buffer.alloc(16)).update(Buffer.alloc(bytes));

export const digestOf = (value: unknown): string | undefined =>
  value === undefined
    ? undefined
    : createHash('sha1')
        .update(value as Buffer)
        .digest('hex');

export async function* piecesOf(bytes: Buffer, pieceBytes = 100_000): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
}

export async function bytesOf(stream: ReadableStream<Uint8Array> | undefined): Promise<Buffer | undefined> {
  if (stream === undefined) return undefined;
  const parts: Uint8Array[] = [];
  for await (const part of stream) parts.push(part);
  return Buffer.concat(parts);
}
