/**
 * `henge registry move`: moves a stopped cluster to another registry (daemon/registry/migrations/move.ts has the
 * steps).
 */
import { existsSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import type { ConfigRecord, MemberRecord } from '../cluster/index.js';
import {
  DraftRecords,
  type EtcdCertificates,
  isSecretOf,
  type MovedCluster,
  moveCluster,
  openRegistry,
  parseRegistryLocation,
  type Records,
  secretsInFile,
} from '../daemon/index.js';
import { isLoopback, parseHostPort } from '../formats/addresses.js';
import { readText } from '../system/text-files.js';
import { examples, Failure, jsonOption, printResult, UsageError } from './command.js';

interface Options {
  readonly secretFile?: string;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly replace?: boolean;
  readonly targetLost?: boolean;
  readonly ignorePorts?: boolean;
  readonly dryRun?: boolean;
  readonly json?: boolean;
}

export function define(command: Command): void {
  const move = command
    .command('move')
    .description('move a stopped cluster to another registry; nodes with an --arena keep their items')
    .argument('<from>', "the cluster's registry, written as for henge serve --registry")
    .argument('<to>', 'the new registry')
    .option('--secret-file <file>', "the cluster's secret; a folder's own secret is written to this file")
    .option('--tls-ca <file>', "authority that signed etcd's certificate")
    .option('--tls-cert <file>', 'client certificate, for an etcd that requires one')
    .option('--tls-key <file>', 'private key of --tls-cert')
    .option('--replace', 'overwrite another, stopped cluster in the new registry')
    .option('--target-lost', 'move again, because the registry of an earlier move has lost its records')
    .option('--ignore-ports', "move although other programs listen at the members' addresses")
    .option('--dry-run', 'check everything, and change nothing')
    .addOption(jsonOption())
    .action(run);
  const lines = [
    'henge registry move dir:registry etcd:http://etcd:2379 --secret-file secret',
    'henge registry move etcd:http://etcd:2379 kubernetes:henge --dry-run',
  ];
  for (const one of [command, move]) examples(one, lines);
}

async function run(from: string, to: string, options: Options): Promise<void> {
  const [sourceFolder, targetFolder] = [folderOf(from), folderOf(to)];
  if (sourceFolder !== undefined && !existsSync(sourceFolder)) throw new Failure(`there is no cluster in ${from}`);
  const certificates = certificatesOf(options);
  using opened = new DisposableRegistries(certificates, options.dryRun === true);
  const source = await opened.open(from);
  // Opening a folder would make it.
  const isUnmade = options.dryRun && targetFolder !== undefined && !existsSync(targetFolder);
  const target = isUnmade ? new DraftRecords(`dir:${resolve(targetFolder)}`) : await opened.open(to);
  const moved = await moveCluster({
    source,
    target,
    secureSecret: (config) => secureSecret(config, targetFolder !== undefined, options),
    mayReplace: options.replace,
    isTargetLost: options.targetLost,
    ignoresPorts: options.ignorePorts,
  });
  const { cluster, epoch, wasMoved } = moved;
  const members = moved.members.map(({ name, address, hasArena }) => ({ name, address, hasArena }));
  const places = { from: source.location, to: target.location };
  const result = { ...places, cluster, epoch, members, wasMoved, isDryRun: options.dryRun === true };
  printResult(options, result, report(moved, places, options));
}

/** Undefined: the registry is no folder. Files that another user wrote there would be closed to the nodes. */
export function folderOf(location: string): string | undefined {
  let parsed: ReturnType<typeof parseRegistryLocation>;
  try {
    parsed = parseRegistryLocation(location);
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
  if (parsed.kind !== 'directory') return undefined;
  const owner = statSync(resolve(parsed.path, '.nodes'), { throwIfNoEntry: false })?.uid;
  if (owner === undefined || owner === process.getuid?.()) return parsed.path;
  throw new Failure(`the nodes of ${location} run as the user with id ${owner}: run this command as that user`);
}

class DisposableRegistries implements Disposable {
  readonly #opened: { close(): void }[] = [];

  constructor(
    private readonly certificates: EtcdCertificates | undefined,
    private readonly isDryRun: boolean,
  ) {}

  async open(location: string): Promise<Records> {
    const registry = await openRegistry(location, this.certificates);
    this.#opened.push(registry);
    return this.isDryRun ? new DraftRecords(registry.location, registry) : registry;
  }

  [Symbol.dispose](): void {
    for (const registry of this.#opened) registry.close();
  }
}

/** Unlike a node, this command may have an authority alone, and never reads its files again. */
function certificatesOf({ tlsCa, tlsCert, tlsKey }: Options): EtcdCertificates | undefined {
  if ((tlsCert === undefined) !== (tlsKey === undefined))
    throw new UsageError('Give --tls-cert and --tls-key together.');
  if (tlsCa === undefined && tlsCert === undefined) return undefined;
  const [ca = '', cert, key] = [tlsCa, tlsCert, tlsKey].map((file) => file && readText(file));
  return { read: () => ({ ca, cert, key }) };
}

/** Checks the secret file, or writes a folder's own secret to it. */
async function secureSecret(config: ConfigRecord, isToFolder: boolean, { secretFile, dryRun }: Options): Promise<void> {
  if (secretFile === undefined) {
    if (config.secret === undefined || isToFolder) return;
    throw new UsageError(
      "The cluster's secret is kept in its folder, and is not written to other registries. " +
        'Add --secret-file FILE to save it for the nodes.',
    );
  }
  if (config.secret === undefined || existsSync(secretFile)) {
    if ((await secretsInFile(secretFile)).some((secret) => isSecretOf(config, secret))) return;
    const advice = config.secret === undefined ? '' : ': name a new file, and the secret is written to it';
    throw new Failure(`${secretFile} is not the cluster's secret${advice}`);
  }
  if (dryRun) return;
  const file = await open(secretFile, 'wx', 0o600);
  try {
    await file.writeFile(`${config.secret}\n`);
    await file.sync();
  } finally {
    await file.close();
  }
}

function report(
  { members, wasMoved }: MovedCluster,
  { from, to }: { readonly from: string; readonly to: string },
  { dryRun, secretFile }: Options,
): string {
  const namesOf = (isMeant: (member: MemberRecord) => boolean): string =>
    members.flatMap((member) => (isMeant(member) ? member.name : [])).join(', ');
  const verb = wasMoved ? 'has already moved' : dryRun ? 'can move' : 'has moved';
  const lines = [`The cluster (${namesOf(() => true)}) ${verb} from ${from} to ${to}.`];
  const secret = secretFile === undefined ? '' : ` --secret-file ${secretFile}`;
  const start = `Start each node with its old --name and --arena, and with --registry ${to}${secret}`;
  lines.push(dryRun ? 'Nothing was changed.' : start);
  const local = namesOf(({ address }) => isLoopback(parseHostPort(address)?.host ?? ''));
  if (local !== '' && !to.startsWith('dir:')) {
    lines.push(`Loopback address: ${local}. Other machines reach a node only if it starts with another --listen.`);
  }
  const fleeting = namesOf(({ hasArena }) => !hasArena);
  if (fleeting !== '') lines.push(`No --arena: ${fleeting}. Such a node starts empty.`);
  return lines.join('\n');
}
