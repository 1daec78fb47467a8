/** Secrets by which the nodes of a cluster know each other; membership.ts says where a cluster has its. */
import { createHash, randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { ConfigError } from '../config/config.js';
import { utf16Of } from '../system/text.js';

const SECRET_CHARACTERS_MIN = 16;
const SECRET_BYTES = 32;

export const freshSecret = (): string => randomBytes(SECRET_BYTES).toString('hex');

/** First half of the secret's SHA-256. */
export const secretFingerprint = (secret: string): string =>
  createHash('sha256').update(secret).digest('hex').slice(0, 32);

/**
 * The file is read as UTF-8, whatever its encoding is. Released nodes do the same, and nodes that derive different
 * secrets from one file cannot form a cluster. `trim` removes a byte order mark and the line end.
 * @throws ConfigError
 */
export async function secretInFile(file: string, warn?: (message: string) => void): Promise<string> {
  let content: Buffer;
  try {
    content = await readFile(file);
  } catch (cause) {
    throw new ConfigError(`--secret-file cannot be read: ${cause instanceof Error ? cause.message : String(cause)}`);
  }
  if (utf16Of(content) !== undefined) {
    warn?.(`--secret-file ${file} looks like UTF-16 and is not decoded; give every node an exact copy of this file`);
  }
  const secret = content.toString('utf8').trim();
  if (secret.length >= SECRET_CHARACTERS_MIN) return secret;
  throw new ConfigError(`--secret-file ${file}: a secret has at least ${SECRET_CHARACTERS_MIN} characters`);
}
