/** Secrets by which the nodes of a cluster know each other; membership.ts says where a cluster has its. */
import { createHash, randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { ConfigError } from '../config/config.js';

const SECRET_CHARACTERS_MIN = 16;
const SECRET_BYTES = 32;

export const freshSecret = (): string => randomBytes(SECRET_BYTES).toString('hex');

/** First half of the secret's SHA-256. */
export const secretFingerprint = (secret: string): string =>
  createHash('sha256').update(secret).digest('hex').slice(0, 32);

/** @throws ConfigError */
export async function secretInFile(file: string): Promise<string> {
  let secret: string;
  try {
    secret = (await readFile(file, 'utf8')).trim();
  } catch (cause) {
    throw new ConfigError(`--secret-file cannot be read: ${cause instanceof Error ? cause.message : String(cause)}`);
  }
  if (secret.length >= SECRET_CHARACTERS_MIN) return secret;
  throw new ConfigError(`--secret-file ${file}: a secret has at least ${SECRET_CHARACTERS_MIN} characters`);
}
