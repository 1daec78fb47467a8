/**
 * `henge cert`: makes certificates for operators without a certificate authority of their own. The first call also
 * makes an authority, a key and a certificate in the same folder, which signs for all nodes and clients.
 */

import { X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { certificatesIn } from '../formats/pem.js';
import { replaceFile } from '../system/files.js';
import { readText } from '../system/text-files.js';
import { AUTHORITY_DAYS, authorityOf, DAYS_DEFAULT, issue, nodeHosts, type Order } from './cert/authority.js';
import type { Issuer } from './cert/x509.js';
import { examples, Failure, parseCount, print, UsageError, valueOption } from './command.js';

interface Options {
  readonly dir: string;
  readonly days: number;
  readonly client?: boolean;
}

const AUTHORITY = 'ca';

export function define(command: Command): void {
  command
    .argument('<name>', 'name of the node or client')
    .argument('[host...]', 'addresses and host names of the node; without any, those of its old certificate')
    .option('--client', 'make a client certificate, which cannot be used by a node')
    .option('--dir <folder>', 'folder of certificates and keys', 'certs')
    .addOption(valueOption('--days <count>', 'days for which the certificate is valid', parseCount, DAYS_DEFAULT))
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
    const names = client ? [] : hostsFor(join(dir, `${name}.crt`), name, hosts);
    make(dir, { name, purpose, days, hosts: names }, authorityIn(dir));
  } catch (error) {
    throw (error as NodeJS.ErrnoException).syscall === undefined ? error : new Failure((error as Error).message);
  }
}

/** Without hosts a node's certificate is renewed: it keeps those of the old one. */
function hostsFor(path: string, name: string, hosts: readonly string[]): readonly string[] {
  if (hosts.length > 0 || !existsSync(path)) return nodeHosts(name, hosts);
  const { subjectAltName = '' } = new X509Certificate(readText(path));
  return subjectAltName.split(', ').map((entry) => entry.replace(/^[\w ]+:/, ''));
}

function make(dir: string, order: Order, authority?: Issuer): void {
  const { name, purpose, hosts } = order;
  const { key, certificate, until } = issue(order, authority);
  // Others may trust only the root above a company's intermediate authority.
  const issuers = authority ? certificatesIn(readText(join(dir, `${AUTHORITY}.crt`))) : [];
  const chain = [certificate, ...issuers.filter(({ subject, issuer }) => subject !== issuer)].join('');
  // Writes the key first. A node that reads the files in between sees that they do not match, and reads them again.
  replaceFile(join(dir, `${name}.key`), key, 0o600);
  replaceFile(join(dir, `${name}.crt`), chain, 0o644);
  const what = purpose === 'authority' ? 'the authority' : `the ${purpose} ${name}`;
  const where = hosts.length > 0 ? ` at ${hosts.join(', ')}` : '';
  print(`${join(dir, name)}.crt and .key: ${what}${where}, valid until ${until.toISOString().slice(0, 10)}`);
}

function authorityIn(dir: string): Issuer {
  const path = join(dir, AUTHORITY);
  if (!existsSync(`${path}.crt`)) make(dir, { name: AUTHORITY, purpose: 'authority', days: AUTHORITY_DAYS, hosts: [] });
  return authorityOf({ certificate: readText(`${path}.crt`), key: readText(`${path}.key`) }, path);
}
