/**
 * How nodes prove to each other that they know the cluster's secret. The node that opens a connection signs in like a
 * client (protocol/password.ts): its password is made from the secret, and its user is named by the numbers of the two
 * nodes. So a proof is good for one connection, one direction and these two nodes only.
 */
import { createHmac } from 'node:crypto';
import { Credentials } from '../../client/connection/credentials.js';
import {
  type Conversation,
  freshNonce,
  isClientProof,
  SALT_BYTES,
  serverProof,
  type UserChallenge,
  verifierOf,
} from '../../protocol/index.js';
import type { Secrets } from './secret.js';

/** Salt and iterations protect passwords that can be guessed, and the secret cannot. */
const [SALT, ITERATIONS] = [Buffer.alloc(SALT_BYTES), 1];

const passwordOf = (secret: string): string => createHmac('sha256', secret).update('henge peer').digest('hex');

/** The user's name has the numbers of the node that dials and of the one that it expects. */
export const peerCredentials = (secret: string, dialer: number, listener: number): Credentials =>
  new Credentials(`${dialer} ${listener}`, passwordOf(secret));

export const peerChallenge = (): UserChallenge => ({
  nonce: freshNonce(),
  salt: SALT,
  iterations: ITERATIONS,
});

/** A dialer that is refused with this sentence tries its next secret. All releases use the same words. */
export const OTHER_SECRET = 'the two nodes have different secrets';

/** This node's own proof, if the other one's is right for one of the secrets; otherwise a sentence. */
export function checkPeer(secrets: Secrets, conversation: Conversation, proof: Buffer): { proof: Buffer } | string {
  for (const secret of secrets) {
    const verifier = verifierOf(passwordOf(secret), SALT, ITERATIONS);
    if (isClientProof(proof, verifier, conversation)) return { proof: serverProof(verifier.serverKey, conversation) };
  }
  return OTHER_SECRET;
}
