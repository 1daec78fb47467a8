/**
 * The users of a node: the file that `henge user` writes, and the checks of passwords and rights
 * (protocol/password.ts). The file has verifiers in place of passwords.
 *
 * The file is read again when it changes. Users whose rights or passwords have changed lose their connections.
 */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { existsSync, type StatsListener, watchFile } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import {
  byteList,
  type Conversation,
  freshNonce,
  isClientProof,
  isPassword,
  NONCE_BYTES,
  SALT_BYTES,
  serverProof,
  type UserChallenge,
  type UserHello,
  UserRole,
  type Verifier,
  verifierOf,
} from '../../protocol/index.js';
import { LOG_PREFIX } from '../../regions/keys.js';
import { withEntry, withoutComments } from '../config/comments.js';
import { type Config, ConfigError } from '../config/config.js';
import { networkOf } from '../config/units.js';
import { replaceFile } from '../system/files.js';
import { readText } from '../system/text.js';
import type { ProblemLog } from '../telemetry/log.js';
import { type Entitled, EVERYTHING, REGION_ROLE, USER_ROLES } from './roles.js';

const ROLE_BITS = { read: UserRole.READ, write: UserRole.WRITE, admin: UserRole.ADMIN, region: UserRole.READ };

/** The user of a node's own client. All nodes derive its password from their secret. The file cannot have this name. */
const OWN_USER = '.node';
/** Enough for the long random passwords of `henge user`. It costs a client some 10 ms, once. */
const ITERATIONS = 16_384;
const LOOK_MS = 500;
export const TOO_MANY = 'too many wrong passwords came from your address: wait a minute';
const NOTHING = Buffer.alloc(0);

const bytes = z.codec(z.base64().min(1), z.instanceof(Buffer), {
  decode: (text) => Buffer.from(text, 'base64'),
  encode: (read) => read.toString('base64'),
});
const User = z.object({
  roles: z
    .array(z.enum([...USER_ROLES, REGION_ROLE]))
    .refine((roles) => roles.length === 1 || !roles.includes(REGION_ROLE), 'the role region cannot be combined'),
  /** Beginnings of the keys that the user may use; the empty one: all keys. */
  prefixes: z.array(z.string()),
  salt: bytes,
  iterations: z.number().int().positive(),
  storedKey: bytes,
  serverKey: bytes,
});
const Users = z.record(z.string().regex(/^[A-Za-z0-9_-][A-Za-z0-9._@-]{0,63}$/), User);
export type User = z.infer<typeof User>;
export type Users = z.infer<typeof Users>;

/** @throws Error with a sentence */
export function readUsers(file: string): Users {
  try {
    return Users.parse(JSON.parse(withoutComments(readText(file))));
  } catch (cause) {
    const why = cause instanceof z.ZodError ? z.prettifyError(cause) : (cause as Error).message;
    throw new Error(`${file} cannot be used: ${why}`, { cause });
  }
}

/** @throws ConfigError if the node has a users file that cannot be used */
export function checkUsers({ users }: Config): void {
  try {
    if (users !== undefined) readUsers(users);
  } catch (error) {
    throw new ConfigError(`--users: ${(error as Error).message}`);
  }
}

/** @throws Error */
export function writeUsers(file: string, users: Users): void {
  replaceFile(file, usersText(existsSync(file) ? file : undefined, users));
}

/** The content of a users file. If `file` has comments, its text is edited, so that they stay. @throws Error */
export function usersText(file: string | undefined, users: Users): string {
  const encoded = z.encode(Users, users);
  let text = file === undefined ? '' : readText(file);
  if (file === undefined || text === withoutComments(text)) return `${JSON.stringify(encoded, undefined, 2)}\n`;
  const before = readUsers(file);
  for (const name of Object.keys({ ...before, ...users })) {
    if (!isDeepStrictEqual(before[name], users[name])) text = withEntry(text, name, encoded[name]);
  }
  return text;
}

export function userWith(password: string, { roles, prefixes }: Pick<User, 'roles' | 'prefixes'>): User {
  const salt = randomBytes(SALT_BYTES);
  return { roles, prefixes, ...verifierOf(password, salt, ITERATIONS) };
}

export const ownCredentials = (secret: string): { readonly user: string; readonly password: string } => ({
  user: OWN_USER,
  password: createHmac('sha256', secret).update('henge own client').digest('hex'),
});

export interface Login {
  readonly user: string;
  readonly password: string;
  readonly address: string;
}

/** The rights of a user in the form that native code takes. */
export interface Rights {
  readonly roles: number;
  readonly prefixes: Buffer;
  /** For the role `region`: the prefixes that it may follow. */
  readonly followed?: readonly string[];
}

export function rightsOf({ roles, prefixes }: Entitled): Rights {
  const bits = roles.reduce((sum, role) => sum | ROLE_BITS[role], 0);
  if (roles.includes(REGION_ROLE))
    return { roles: bits, prefixes: byteList([Buffer.from(LOG_PREFIX)]), followed: prefixes };
  return { roles: bits, prefixes: byteList(prefixes.map((prefix) => Buffer.from(prefix))) };
}

export interface Welcome {
  readonly rights: Rights;
  readonly proof: Buffer;
}

export class UserDoor {
  readonly #attempts = new Attempts();
  #users: Users;
  /** The last correct password of each user, as a hash, because browsers send the password with every request. */
  readonly #known = new WeakMap<User, Buffer>();
  readonly #hashKey = randomBytes(NONCE_BYTES);
  /** The last sign-in of each address. The next one waits for it, so parallel guesses cannot exceed the limits. */
  readonly #logins = new Map<string, Promise<unknown>>();
  /** Called with the names of users whose rights or passwords have changed. */
  onChanged: (names: ReadonlySet<string>) => void = () => {};

  /** @throws Error when the file cannot be used */
  constructor(
    private readonly file: string,
    private readonly secret: string,
    private readonly log: ProblemLog,
    /** Other nodes may still sign in with one of these. */
    private readonly previousSecrets: readonly string[] = [],
  ) {
    this.#users = readUsers(file);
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
    if (!this.#attempts.mayTry(address, user)) return TOO_MANY;
    const verifier = this.#verifiersOf(user).find((one) => isClientProof(proof, one, conversation));
    if (verifier === undefined) return this.#refuse(user, address);
    const rights = rightsOf(user === OWN_USER ? EVERYTHING : (this.#users[user] as Entitled));
    return { rights, proof: serverProof(verifier.serverKey, conversation) };
  }

  /** Resolves to a sentence when the password is wrong. */
  async login(login: Login): Promise<Entitled | string> {
    const known = this.#recognize(login);
    if (known !== undefined) return known;
    const { address } = login;
    const next = () => this.#recognize(login) ?? this.#try(login);
    const outcome = (this.#logins.get(address) ?? Promise.resolve()).then(next, next);
    this.#logins.set(address, outcome);
    try {
      return await outcome;
    } finally {
      if (this.#logins.get(address) === outcome) this.#logins.delete(address);
    }
  }

  /** Finds the user without the slow check when the password is the last correct one. */
  #recognize({ user, password }: Login): User | undefined {
    const found = this.#find(user);
    const known = found && this.#known.get(found);
    return known !== undefined && timingSafeEqual(known, this.#hashOf(password)) ? found : undefined;
  }

  /** The check takes as long for an unknown user as for others. */
  async #try({ user, password, address }: Login): Promise<User | string> {
    if (!this.#attempts.mayTry(address, user)) return TOO_MANY;
    const found = this.#find(user);
    const nobody = { salt: this.#saltFor(user), iterations: ITERATIONS, storedKey: randomBytes(NONCE_BYTES) };
    const isRight = await isPassword(password, { serverKey: NOTHING, ...(found ?? nobody) });
    // The file changed during the check. A connection must not get rights that were just taken away.
    if (found !== this.#find(user)) return this.#try({ user, password, address });
    if (found === undefined || !isRight) return this.#refuse(user, address);
    this.#known.set(found, this.#hashOf(password));
    return found;
  }

  #find(user: string): User | undefined {
    return Object.hasOwn(this.#users, user) ? this.#users[user] : undefined;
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
    const found = this.#find(user);
    return found === undefined ? [] : [found];
  }

  readonly #onFile: StatsListener = () => {
    try {
      const [before, now] = [this.#users, readUsers(this.file)];
      this.#users = now;
      const names = new Set([...Object.keys(before), ...Object.keys(now)]);
      this.onChanged(new Set([...names].filter((name) => !isDeepStrictEqual(before[name], now[name]))));
    } catch (error) {
      this.log.error({ event: 'users-refused', err: error }, 'the users file cannot be used: the old users stay');
    }
  };
}

/** Wrong passwords allowed in a minute from one network: for one user, and for all users together. */
const ATTEMPTS_MAX = { user: 10, address: 100 };
const MINUTE_MS = 60_000;
/** The number of addresses to remember. The oldest are forgotten first. */
const ADDRESSES_MAX = 10_000;

/** Counts wrong passwords by the networks that they come from. */
class Attempts {
  readonly #counts = new Map<string, { count: number; readonly sinceMs: number }>();

  mayTry(address: string, user: string): boolean {
    const network = networkOf(address);
    return this.#count(`${network} ${user}`) < ATTEMPTS_MAX.user && this.#count(network) < ATTEMPTS_MAX.address;
  }

  failed(address: string, user: string): void {
    const network = networkOf(address);
    for (const key of [`${network} ${user}`, network]) {
      const found = this.#counts.get(key);
      if (found !== undefined && this.#count(key) > 0) found.count++;
      else this.#begin(key);
    }
  }

  #begin(key: string): void {
    this.#counts.delete(key);
    const [oldest] = this.#counts.keys();
    if (this.#counts.size >= ADDRESSES_MAX && oldest !== undefined) this.#counts.delete(oldest);
    this.#counts.set(key, { count: 1, sinceMs: performance.now() });
  }

  #count(key: string): number {
    const found = this.#counts.get(key);
    return found === undefined || performance.now() - found.sinceMs > MINUTE_MS ? 0 : found.count;
  }
}
