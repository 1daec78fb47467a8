/**
 * The secret, users and certificates of `henge init`. The first run makes them, and later runs only read them.
 *
 *   ca               trusted by nodes and apps; `henge cert --client` signs with it
 *   └ machines-ca    the only authority that etcd trusts, so that no app's certificate opens the registry
 *     └ NAME/node    one certificate for a machine's node and its member of etcd
 */
import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import {
  freshSecret,
  freshUser,
  type Secrets,
  secretsText,
  USER_ROLES,
  type User,
  type Users,
  usersText,
} from '../../daemon/index.js';
import { verifierOf } from '../../protocol/index.js';
import { readText } from '../../system/text-files.js';
import { AUTHORITY_DAYS, authorityOf, issue, type KeyPair, nodeHosts } from '../cert/authority.js';
import type { Issuer } from '../cert/x509.js';
import { Failure, UsageError } from '../command.js';
import { usersIn } from '../user.js';
import { type Folder, Mode } from './folder.js';
import type { Machine } from './layout.js';

export type Passwords = Readonly<Record<string, string>>;

export const ROLES = { admin: [...USER_ROLES], app: ['read', 'write'] } satisfies Record<string, User['roles']>;

/** Makes the secret and the authorities of a new cluster, as far as the folder has none. */
export function makeIdentity(folder: Folder, secrets: Secrets = [freshSecret()]): void {
  if (!existsSync(folder.path)) folder.put('.gitignore', '*\n', Mode.PUBLIC);
  if (folder.read('secret') === undefined) folder.put('secret', secretsText(secrets), Mode.PRIVATE);
  for (const name of ['ca', 'machines-ca']) {
    if (folder.read(`${name}.crt`) !== undefined || folder.read(`${name}.key`) !== undefined) continue;
    const order = { name: 'Henge machines', purpose: 'authority', days: AUTHORITY_DAYS, hosts: [] } as const;
    putPair(folder, name, issue(order, name === 'ca' ? undefined : authorityIn(folder, 'ca')));
  }
}

/** Writes the users of a new cluster: those of `file`, and `admin` and `app` unless it has them. */
export function makeUsers(folder: Folder, file: string | undefined): Passwords {
  const own = folder.pathOf('users.json');
  if (file !== undefined && existsSync(own) && readText(own) !== readText(file)) {
    throw new UsageError(`--users: ${own} exists, and is never replaced.`);
  }
  const source = existsSync(own) ? own : file;
  const users: Users = source === undefined ? {} : usersIn(source);
  const passwords: Record<string, string> = {};
  for (const [name, roles] of Object.entries(ROLES)) {
    if (Object.hasOwn(users, name)) continue;
    const { user, password } = freshUser({ roles, prefixes: [''] });
    users[name] = user;
    passwords[name] = password;
  }
  folder.put('users.json', usersText(source, users), Mode.PRIVATE);
  return passwords;
}

/** Leaves out the passwords that `henge user` has replaced or removed since. */
export function stillValid(folder: Folder, passwords: Passwords): Passwords {
  folder.require('users.json');
  const users = usersIn(folder.pathOf('users.json'));
  const isValid = ([name, password]: readonly [string, string]): boolean => {
    const user = users[name];
    return user?.storedKey.equals(verifierOf(password, user.salt, user.iterations).storedKey) ?? false;
  };
  return Object.fromEntries(Object.entries(passwords).filter(isValid));
}

/** Gives a machine a new key and certificate. */
export function certifyMachine(folder: Folder, { name, host }: Machine, days: number): void {
  const authority = authorityIn(folder, 'machines-ca');
  // Once etcd has users, its JSON gateway refuses client certificates with a common name.
  const order = {
    name,
    attribute: 'organizationalUnit',
    purpose: 'node',
    days,
    hosts: nodeHosts(name, [host]),
  } as const;
  const { key, certificate } = issue(order, authority);
  // While the authority is replaced, the file is a bundle whose first certificate signs.
  const signer = new X509Certificate(folder.require('machines-ca.crt')).toString();
  putPair(folder, `${name}/node`, { key, certificate: certificate + signer });
}

/** The certificates in a file that the user names. @throws UsageError */
export function certificatesIn(file: string): string {
  // Only certificates are copied, since the file may have a key too.
  const blocks = readText(file).match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  if (blocks.length === 0) throw new UsageError(`${file} has no certificate in PEM format.`);
  return blocks.map((block) => new X509Certificate(block).toString()).join('');
}

function authorityIn(folder: Folder, name: string): Issuer {
  const pair = { certificate: folder.require(`${name}.crt`), key: folder.require(`${name}.key`) };
  try {
    return authorityOf(pair, folder.pathOf(name));
  } catch (error) {
    if (error instanceof Failure) throw error;
    throw new Failure(`${folder.pathOf(name)}.crt and .key cannot be used: ${(error as Error).message}`);
  }
}

function putPair(folder: Folder, name: string, { key, certificate }: KeyPair): void {
  folder.put(`${name}.key`, key, Mode.PRIVATE);
  folder.put(`${name}.crt`, certificate, Mode.PUBLIC);
}
