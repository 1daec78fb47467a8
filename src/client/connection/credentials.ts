/**
 * The first frames of a connection, as clients and nodes send them to a node, and the user and password behind them.
 * The password makes a new proof for every connection (protocol/password.ts).
 */
import {
  CERTIFICATE_BINDING,
  clientProof,
  freshNonce,
  type HelloResponse,
  helloExtras,
  isServerProof,
  negotiate,
  Opcode,
  PROOF_BYTES,
  type ResponseFrame,
  Role,
  readHelloResponse,
  readUserChallenge,
  requestFrame,
  saltedPassword,
  type UserChallenge,
  userHello,
} from '../../protocol/index.js';
import type { Binding } from './binding.js';

/** Differs from the ids of all requests, which begin at 65,536 (pipeline.ts). */
export const HELLO_ID = 1;

const NO_BINDING =
  "a password over TLS needs channel binding, but this runtime has neither keying material nor the node's certificate";

export interface Introduction {
  readonly role: (typeof Role)[keyof typeof Role];
  readonly name: string;
  /** Undefined: without a user. */
  readonly credentials: Credentials | undefined;
  /** Ties the proofs to the TLS connection. */
  readonly binding: () => Binding;
}

export interface Welcome extends HelloResponse {
  readonly nodeName: string;
}

/**
 * Yields requests, gets their good responses, and returns what the node says of itself, or a sentence if it is not to
 * be trusted. A node that needs no users lets clients in without a proof, but never other nodes.
 */
export function* introduce(self: Introduction): Generator<Buffer, Welcome | string, ResponseFrame> {
  const { role, name, credentials, binding } = self;
  const hello = credentials && { nonce: freshNonce(), user: credentials.user };
  const [extras, key] = [helloExtras(role), Buffer.from(name)];
  const value = hello === undefined ? Buffer.alloc(0) : userHello(hello);
  let response = yield requestFrame({ opcode: Opcode.HELLO, id: HELLO_ID, extras, key, value });
  const challenge = readUserChallenge(response.extras);
  let proofBytes = 0;
  if (challenge !== undefined && credentials !== undefined && hello !== undefined) {
    const bound = binding();
    if (bound.kind === 'missing') return NO_BINDING;
    const byCertificate = bound.kind === 'certificate';
    const conversation = { hello, challenge, binding: bound.bytes };
    const salted = credentials.saltedBy(challenge);
    const value = clientProof(salted, conversation);
    const marked = byCertificate ? Buffer.concat([value, Buffer.of(CERTIFICATE_BINDING)]) : value;
    response = yield requestFrame({ opcode: Opcode.AUTHENTICATE, id: HELLO_ID, value: marked });
    proofBytes = PROOF_BYTES;
    // Only a node that really knows this user can prove it, and no impostor.
    if (!isServerProof(response.value.subarray(0, proofBytes), salted, conversation)) {
      return 'it claims to know the password, but cannot prove it';
    }
  } else if (challenge !== undefined || role !== Role.CLIENT) {
    return 'its answer to the hello is not the expected one';
  }
  const welcome = readHelloResponse(response.extras);
  if (welcome === undefined) return 'its answer to the hello is not the expected one';
  const { version, features } = welcome;
  const agreement = negotiate({ versionMax: version, versionMin: version, features });
  if (agreement === undefined) return `it chose version ${version} of the protocol, which was not offered`;
  return { ...welcome, ...agreement, nodeName: response.value.toString('utf8', proofBytes) };
}

export class Credentials {
  /** The salted password for the last salt seen. All nodes use the same salt, and salting takes milliseconds. */
  #salted: { readonly salt: Buffer; readonly iterations: number; readonly password: Buffer } | undefined;

  constructor(
    readonly user: string,
    private readonly password: string,
  ) {}

  saltedBy({ salt, iterations }: UserChallenge): Buffer {
    if (this.#salted?.iterations !== iterations || !this.#salted.salt.equals(salt)) {
      this.#salted = { salt, iterations, password: saltedPassword(this.password, salt, iterations) };
    }
    return this.#salted.password;
  }
}
