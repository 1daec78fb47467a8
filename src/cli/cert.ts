/**
 * `henge cert`: makes certificates for operators without a certificate authority of their own. The first call also
 * makes an authority, a key and a certificate in the same folder, which signs for all nodes and clients.
 */

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { replaceFile } from '../daemon/system/files.js';
import { readText } from '../daemon/system/text.js';
import { issuerOf } from './cert/issuer.js';
import { canSign, certify, freshKey, type Issuer, type Purpose } from './cert/x509.js';
import { examples, Failure, parseCount, print, UsageError, valueOption } from './command.js';

interface Options {
  readonly dir: string;
  readonly days: number;
  readonly client?: boolean;
}

const AUTHORITY = 'ca';
const DAY_MS = 86_400_000;
const AUTHORITY_DAYS = 3_650;
/** Certificates are valid from this long ago, because clocks of other machines may be behind. */
const EARLIER_MS = 3_600_000;
/** Names in every node's certificate, for clients on the node's own machine and for `--tls-name`. */
const USUAL_HOSTS = ['henge', 'localhost', '127.0.0.1', '::1'];

export function define(command: Command): void {
  command
    .argument('<name>', 'name of the node or client')
    .argument('[host...]', 'addresses and host names of the node; without any, those of its old certificate')
    .option('--client', 'make a client certificate, which cannot be used by a node')
    .option('--dir <folder>', 'folder of certificates and keys', 'certs')
    .addOption(valueOption('--days <count>', 'days for which the certificate is valid', parseCount, '825'))
    .action(cert);
  examples(command, [
    'henge cert a 10.0.0.1 a.example.com # certs/a.crt and a.key, and at first certs/ca.crt and ca.key',
    'henge cert --client app',
    'henge serve --tls-cert a.crt --tls-key a.key --tls-ca ca.crt # in a folder with these files',
  ]).addHelpText('after', '\nKeep ca.key off the nodes: whoever has it can make certificates.');
}

function cert(name: string, hosts: readonly string[], { dir, days, client }: Options): void {
  if (!/^[A-Za-z0-9._-]{1,63}$/.test(name) || name === AUTHORITY) {
    throw new UsageError(`'${name}' cannot be the name: use letters, digits, dots and dashes, and not '${AUTHORITY}'.`);
  }
  if (client && hosts.length > 0) throw new UsageError('A client certificate has no host names.');
  try {
    mkdirSync(dir, { recursive: true });
    const purpose = client ? 'client' : 'node';
    make({ dir, name, purpose, days, hosts: client ? [] : hostsFor(join(dir, `${name}.crt`), name, hosts) });
  } catch (error) {
    throw (error as NodeJS.ErrnoException).syscall === undefined ? error : new Failure((error as Error).message);
  }
}

/** Without hosts a node's certificate is renewed: it keeps those of the old one. */
function hostsFor(path: string, name: string, hosts: readonly string[]): readonly string[] {
  if (hosts.length > 0 || !existsSync(path)) return [...new Set([...hosts, name, ...USUAL_HOSTS])];
  const { subjectAltName = '' } = new X509Certificate(readText(path));
  return subjectAltName.split(', ').map((entry) => entry.replace(/^[\w ]+:/, ''));
}

interface Order {
  readonly dir: string;
  readonly name: string;
  readonly purpose: Purpose;
  readonly days: number;
  readonly hosts: readonly string[];
}

function make(order: Order): void {
  const { dir, name, purpose, days, hosts } = order;
  const key = freshKey();
  const from = new Date(Date.now() - EARLIER_MS);
  const until = new Date(Date.now() + days * DAY_MS);
  // Every authority needs a name of its own, or one could be mistaken for another.
  const own = { name: `Henge authority of ${from.toISOString()}`, key };
  const authority = purpose === 'authority' ? own : authorityIn(dir);
  const identity = purpose === 'authority' ? authority : { name, key };
  const certificate = certify({ ...identity, purpose, hosts, from, until }, authority);
  // Writes the key first. A node that reads the files in between sees that they do not match, and reads them again.
  replaceFile(join(dir, `${name}.key`), key.export({ type: 'pkcs8', format: 'pem' }).toString(), 0o600);
  replaceFile(join(dir, `${name}.crt`), certificate, 0o644);
  const what = purpose === 'authority' ? 'the authority' : `the ${purpose} ${name}`;
  const where = hosts.length > 0 ? ` at ${hosts.join(', ')}` : '';
  print(`${join(dir, name)}.crt and .key: ${what}${where}, valid until ${until.toISOString().slice(0, 10)}`);
}

function authorityIn(dir: string): Issuer {
  const path = join(dir, AUTHORITY);
  if (!existsSync(`${path}.crt`)) {
    make({ dir, name: AUTHORITY, purpose: 'authority', days: AUTHORITY_DAYS, hosts: [] });
  }
  const certificate = new X509Certificate(readText(`${path}.crt`));
  const key: KeyObject = createPrivateKey(readText(`${path}.key`));
  if (!certificate.checkPrivateKey(key)) throw new Failure(`${path}.key is not the key of ${path}.crt.`);
  if (!canSign(key)) {
    throw new Failure(`${path}.key is of type ${key.asymmetricKeyType}: use an EC, RSA, Ed25519 or Ed448 authority.`);
  }
  if (Date.parse(certificate.validTo) < Date.now()) throw new Failure(`${path}.crt expired on ${certificate.validTo}.`);
  return issuerOf(certificate, key);
}
