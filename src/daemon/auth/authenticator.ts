/**
 * Signs users in, by a proof (protocol/password.ts) or by a password.
 *
 * An address that sends too many wrong passwords is locked out. Many clients may share that address, so a random
 * password, which cannot be guessed, is accepted all the same. Its check costs one hash, and so stalls nobody.
 *
 * The users file is read again when it changes. A connection is closed if its user's rights have changed, or if the
 * password that it signed in with is gone.
 */

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { type StatsListener, watchFile } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { networkOf } from '../../formats/addresses.js';
import {
  type Conversation,
  freshNonce,
  isClientProof,
  isPassword,
  NONCE_BYTES,
  SALT_BYTES,
  serverProof,
  type UserChallenge,
  type UserHello,
  type Verifier,
  verifierOf,
} from '../../protocol/index.js';
import type { ProblemLog } from '../log/log.js';
import { FailedLogins } from './failed-logins.js';
import { type Rights, rightsOf } from './rights.js';
import { type Entitled, EVERYTHING } from './roles.js';
import { byPassword, digestOf, ITERATIONS, readUsers, type User } from './users-file.js';

/** The user of a node's own client. All nodes derive its password from their secret. The file cannot have this name. */
const OWN_USER = '.node';
const LOOK_MS = 500;
export const TOO_MANY = 'too many wrong passwords came from your address: wait a minute';
const NOTHING = Buffer.alloc(0);

const isSame = (a: Buffer, b: Buffer): boolean => a.length === b.length && timingSafeEqual(a, b);

export const ownCredentials = (secret: string): { readonly user: string; readonly password: string } => ({
  user: OWN_USER,
  password: createHmac('sha256', secret).update('henge own client').digest('hex'),
});

export interface Login {
  readonly user: string;
  readonly password: string;
  readonly address: string;
}

export interface Welcome {
  readonly rights: Rights;
  readonly proof: Buffer;
  /** Undefined for a node's own client. */
  readonly grant: User | undefined;
}

export class Authenticator {
  readonly #attempts = new FailedLogins();
  /** A *grant* is a user's rights with one of its passwords. */
  #grants: ReadonlyMap<string, readonly User[]>;
  /** The last correct password of each user, as a hash, because browsers send the password with every request. */
  readonly #known = new WeakMap<User, Buffer>();
  readonly #hashKey = randomBytes(NONCE_BYTES);
  /** The last sign-in of each network. The next one waits for it, so parallel guesses cannot exceed the limits. */
  readonly #logins = new Map<string, Promise<unknown>>();
  /** Called when the file was read again. */
  onChanged: () => void = () => {};

  /** @throws Error when the file cannot be used */
  constructor(
    private readonly file: string,
    private readonly secret: string,
    private readonly log: ProblemLog,
    /** Other nodes may still sign in with one of these. */
    private readonly previousSecrets: readonly string[] = [],
  ) {
    this.#grants = this.#read();
    watchFile(file, { interval: LOOK_MS, persistent: false }, this.#onFile);
  }

  /** Challenges unknown users too, so that nobody learns which users exist. */
  challenge({ user }: UserHello): UserChallenge {
    const { salt, iterations } = this.#verifiersOf(user)[0] ?? { salt: this.#saltFor(user), iterations: ITERATIONS };
    return { nonce: freshNonce(), salt, iterations };
  }

  /** Returns a sentence when the proof is wrong. */
  check(conversation: Conversation, proof: Buffer, address: string): Welcome | string {
    const { user } = conversation.hello;
    const mayTry = this.#attempts.mayTry(address, user);
    const allowed = mayTry
      ? this.#verifiersOf(user)
      : this.#grantsOf(user).filter(({ digest }) => digest !== undefined);
    const verifier = allowed.find((one) => isClientProof(proof, one, conversation));
    if (verifier === undefined) return mayTry ? this.#refuse(user, address) : TOO_MANY;
    const grant = user === OWN_USER ? undefined : (verifier as User);
    return { rights: rightsOf(grant ?? EVERYTHING), proof: serverProof(verifier.serverKey, conversation), grant };
  }

  /** Whether the file still has the password and the rights of an earlier sign-in. */
  stillGrants(user: string, grant: Entitled): boolean {
    return this.#grantsOf(user).some((one) => isDeepStrictEqual(one, grant));
  }

  /** Resolves to the grant, or to a sentence when the password is wrong. */
  async login(login: Login): Promise<Entitled | string> {
    const found = this.#grantsOf(login.user).find(
      (one) => one.digest && isSame(one.digest, digestOf(login.password, one)),
    );
    if (found !== undefined) return found;
    const network = networkOf(login.address);
    const next = () => this.#try(login);
    const outcome = (this.#logins.get(network) ?? Promise.resolve()).then(next, next);
    this.#logins.set(network, outcome);
    try {
      return await outcome;
    } finally {
      if (this.#logins.get(network) === outcome) this.#logins.delete(network);
    }
  }

  /** Every comparison with a chosen password is an attempt. A wrong one takes as long for an unknown user. */
  async #try({ user, password, address }: Login): Promise<User | string> {
    if (!this.#attempts.mayTry(address, user)) return TOO_MANY;
    const found = this.#find(user);
    if (found !== undefined && isSame(this.#known.get(found) ?? NOTHING, this.#hashOf(password))) return found;
    const nobody = { salt: this.#saltFor(user), iterations: ITERATIONS, storedKey: randomBytes(NONCE_BYTES) };
    const isRight = await isPassword(password, { serverKey: NOTHING, ...(found ?? nobody) });
    // The file changed during the check. A connection must not get rights that were just taken away.
    if (found !== this.#find(user)) return this.#try({ user, password, address });
    if (found === undefined || !isRight) return this.#refuse(user, address);
    this.#known.set(found, this.#hashOf(password));
    return found;
  }

  /** Only the first password can be a chosen one. */
  #find(user: string): User | undefined {
    return this.#grantsOf(user)[0];
  }

  #grantsOf(user: string): readonly User[] {
    return this.#grants.get(user) ?? [];
  }

  #read(): ReadonlyMap<string, readonly User[]> {
    const users = readUsers(this.file, (message) => this.log.warn({ event: 'setting' }, message));
    return new Map(Object.entries(users).map(([name, user]) => [name, byPassword(user)]));
  }

  #hashOf(password: string): Buffer {
    return createHmac('sha256', this.#hashKey).update(password).digest();
  }

  #refuse(user: string, address: string): string {
    this.#attempts.failed(address, user);
    this.log.warn({ event: 'sign-in-refused', user, address }, `a wrong password for ${user} came from ${address}`);
    return 'the user or the password is wrong';
  }

  #saltFor(user: string): Buffer {
    return createHmac('sha256', this.secret).update(`henge salt ${user}`).digest().subarray(0, SALT_BYTES);
  }

  #verifiersOf(user: string): readonly Verifier[] {
    // Without a secret, everybody could derive this password.
    if (user === OWN_USER && this.secret !== '') {
      const salt = this.#saltFor(user);
      return [this.secret, ...this.previousSecrets].map((one) => verifierOf(ownCredentials(one).password, salt, 1));
    }
    return this.#grantsOf(user);
  }

  readonly #onFile: StatsListener = () => {
    try {
      this.#grants = this.#read();
      this.onChanged();
    } catch (error) {
      this.log.error({ event: 'users-refused', err: error }, 'the users file cannot be used: the old users stay');
    }
  };
}
