/**
 * Keeps a link's password and private key out of the registry: it has them only encrypted, by AES-256-GCM with a key
 * that is derived from the cluster's secret. While that is replaced, a link has a seal for each one, oldest first.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto';
import { z } from 'zod';
import type { RegionLink } from '../../cluster/index.js';
import { type Secrets, secretFingerprint } from '../auth/secret.js';

export const Sealed = z.object({ password: z.string().optional(), key: z.string().optional() });
export type Sealed = Readonly<z.infer<typeof Sealed>>;
type Seals = RegionLink['seals'];

const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

const keyOf = (secret: string): Buffer => createHmac('sha256', secret).update('henge seal of a link').digest();

export function seal(content: Sealed, secret: string): Seals {
  if (content.password === undefined && content.key === undefined) return [];
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, keyOf(secret), nonce);
  const text = Buffer.concat([cipher.update(JSON.stringify(content)), cipher.final()]);
  const box = Buffer.concat([nonce, cipher.getAuthTag(), text]).toString('base64');
  return [{ fingerprint: secretFingerprint(secret), box }];
}

/** @throws Error if none of the secrets opens a seal */
export function unseal(seals: Seals, secrets: Secrets): Sealed {
  if (seals.length === 0) return {};
  for (const secret of secrets) {
    const found = seals.find(({ fingerprint }) => fingerprint === secretFingerprint(secret));
    if (found === undefined) continue;
    const box = Buffer.from(found.box, 'base64');
    const decipher = createDecipheriv(CIPHER, keyOf(secret), box.subarray(0, NONCE_BYTES), {
      authTagLength: TAG_BYTES,
    });
    decipher.setAuthTag(box.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES));
    const text = Buffer.concat([decipher.update(box.subarray(NONCE_BYTES + TAG_BYTES)), decipher.final()]);
    return Sealed.parse(JSON.parse(text.toString()));
  }
  throw new Error("its password was encrypted with another secret than this node's; run henge region add again");
}

/**
 * The seals that a node with these secrets wants; the same list if they are in order. A node with a new secret adds a
 * seal for it. Once nodes run with that secret alone, they remove the older seals.
 */
export function resealed(seals: Seals, secrets: Secrets): Seals {
  const fingerprints = secrets.map(secretFingerprint);
  const own = seals.findIndex(({ fingerprint }) => fingerprint === fingerprints[0]);
  if (own >= 0) return own > 0 && secrets.length === 1 ? seals.slice(own) : seals;
  const canOpen = seals.some(({ fingerprint }) => fingerprints.includes(fingerprint));
  return canOpen ? [...seals, ...seal(unseal(seals, secrets), secrets[0])] : seals;
}
