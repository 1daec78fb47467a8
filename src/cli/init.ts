/**
 * `henge init`: writes a folder for each machine of a cluster, with all that its node and its member of etcd need. It
 * contacts no machine. A later run in the same place adds machines, and keeps the secret, authorities and users.
 */

import { existsSync, readFileSync } from 'node:fs';
import { isAbsolute, join, resolve } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { z } from 'zod';
import { ARENA_BYTES_MIN, ConfigError, parseRegistryLocation, WORKERS_MAX } from '../daemon/index.js';
import { DAYS_DEFAULT } from './cert/authority.js';
import {
  examples,
  Failure,
  jsonOption,
  parseBytes,
  parseCount,
  parseFactor,
  printNote,
  printResult,
  UsageError,
  valueOption,
} from './command.js';
import { certificatesIn, certifyMachine, makeIdentity, makeUsers, stillValid } from './init/credentials.js';
import { deriveMachine, deriveVariables } from './init/files.js';
import { Folder, Mode } from './init/folder.js';
import { type Change, changeOf, Layout, type Request, type Settings } from './init/layout.js';
import { parseMachine } from './init/machines.js';
import { summaryOf, textOf } from './init/summary.js';
import { secretsAt } from './stored-secret.js';

interface Options extends Settings {
  readonly dir: string;
  readonly zone?: readonly string[];
  readonly forget?: readonly string[];
  readonly rf?: number;
  readonly etcd?: string;
  readonly etcdCa?: string;
  readonly secretFile?: string;
  readonly users?: string;
  readonly renew?: boolean;
  readonly days: number;
  readonly json?: boolean;
}

const STATE_FILE = 'cluster.json';
const Strings = z.record(z.string(), z.string());
const State = z.object({ layout: Layout, passwords: Strings, checksums: Strings });

export function define(command: Command): void {
  const list = (text: string, earlier: readonly string[] = []) => [...earlier, ...text.split(',')];
  command
    .argument('[machine...]', 'NAME=ADDRESS: a host name or an IP address, with a port if it is not 7411')
    .option('--dir <folder>', 'where to write; a later run adds to it', 'henge-cluster')
    .option('--zone <name=zone,...>', 'zones of machines; may be repeated', list)
    .addOption(valueOption('--memory <size>', "memory of each node's store (default: 256mb)", parseMemory))
    .addOption(valueOption('--workers <count>', 'worker processes of each node (default: one per core)', parseWorkers))
    .addOption(valueOption('--arena <file>', 'keep each store in this file, such as /dev/shm/henge', parseArena))
    .option('--redis', 'also serve Redis clients, on port 6379')
    .addOption(valueOption('--rf <copies>', 'replication factor (default: 2)', parseFactor))
    .option('--etcd <url,...>', 'use this etcd, and run none on the machines')
    .option('--etcd-ca <file>', 'authority that signed the certificates of --etcd')
    .option('--secret-file <file>', 'take the secret of an existing cluster; dir:PATH for that of a folder registry')
    .option('--users <file>', 'take the users of an existing cluster')
    .option('--forget <name,...>', 'take machines off the list, also to replace them', list)
    .option('--renew', 'make new certificates for the named machines, or for all')
    .addOption(valueOption('--days <count>', 'days for which new certificates are valid', parseCount, DAYS_DEFAULT))
    .addOption(jsonOption())
    .action(init);
  examples(command, [
    'henge init a=10.0.0.1 b=10.0.0.2 c=10.0.0.3 --memory 4gb',
    'henge init d=cache4.example.com --zone d=west # adds a machine to the same cluster',
    'henge init a=fd00::1 b=fd00::2 --etcd https://etcd:2379 --etcd-ca ca.crt',
  ]);
}

async function init(words: readonly string[], options: Options): Promise<void> {
  try {
    const request = requestOf(words, options);
    const state = stateIn(options.dir);
    const change = changeOf(state?.layout, request);
    const { layout } = change;
    const folder = new Folder(options.dir, state?.checksums);
    checkFoldersAreOurs(folder, change);

    await takeIdentity(folder, change, options);
    const passwords = state === undefined ? makeUsers(folder, options.users) : stillValid(folder, state.passwords);
    const isNamed = (name: string) => words.length === 0 || request.machines.some((each) => each.name === name);
    for (const machine of layout.machines) {
      const lacksPair = ['crt', 'key'].some((ending) => folder.read(`${machine.name}/node.${ending}`) === undefined);
      const isRenewed = options.renew && isNamed(machine.name);
      if (lacksPair || isRenewed || change.added.includes(machine)) certifyMachine(folder, machine, options.days);
      deriveMachine(folder, layout, machine);
    }
    deriveVariables(folder, layout, passwords);
    // Passwords that do not fit are kept, in case the users file is put back.
    const next = { layout, passwords: state?.passwords ?? passwords, checksums: folder.checksums };
    folder.put(STATE_FILE, `${JSON.stringify(State.parse(next), undefined, 2)}\n`, Mode.PRIVATE);
    folder.write();

    const summary = summaryOf(folder, change, passwords);
    printResult(options, summary, textOf(summary));
    if (!options.json) for (const warning of summary.warnings) printNote(`Warning: ${warning}`);
  } catch (error) {
    throw error instanceof ConfigError ? new UsageError(error.message) : error;
  }
}

function requestOf(words: readonly string[], options: Options): Request {
  const { dir, zone = [], forget = [], memory, workers, arena, redis, rf, etcd } = options;
  if (dir === '') throw new UsageError('--dir must not be empty.');
  const zones = new Map<string, string>();
  for (const entry of zone) {
    const [, name, value] = /^([^=]+)=(\S(?:.*\S)?)$/.exec(entry) ?? [];
    if (name === undefined || value === undefined) throw new UsageError(`--zone takes NAME=ZONE, not '${entry}'.`);
    if ((zones.get(name) ?? value) !== value) throw new UsageError(`--zone: ${name} has two zones.`);
    zones.set(name, value);
  }
  const given = Object.entries({ memory, workers, arena, redis }).filter(([, value]) => value !== undefined);
  const settings = Object.fromEntries(given);
  const registry = etcd === undefined ? undefined : registryAt(etcd);
  return { machines: words.map(parseMachine), forgotten: forget, zones, settings, rf, etcd: registry };
}

/** Not a parser of commander, whose message would show the password in the URL. */
function registryAt(urls: string): string {
  const registry = urls.startsWith('etcd:') ? urls : `etcd:${urls}`;
  try {
    parseRegistryLocation(registry);
    return registry;
  } catch (error) {
    throw new UsageError(`--etcd: ${(error as Error).message}.`);
  }
}

function stateIn(dir: string): z.infer<typeof State> | undefined {
  const path = join(dir, STATE_FILE);
  if (!existsSync(path)) return undefined;
  try {
    return State.parse(JSON.parse(readFileSync(path, 'utf8')));
  } catch (error) {
    const why = error instanceof z.ZodError ? z.prettifyError(error) : (error as Error).message;
    throw new Failure(`${path} cannot be used: ${why}`);
  }
}

function checkFoldersAreOurs(folder: Folder, { added }: Change): void {
  for (const { name } of added) {
    if (!existsSync(folder.pathOf(name)) || `${name}/secret` in folder.checksums) continue;
    throw new Failure(
      `${folder.pathOf(name)} exists, and ${STATE_FILE} does not list it. Move it, or use another --dir.`,
    );
  }
}

/** Takes the files that options name, and makes the rest of a new cluster's identity. */
async function takeIdentity(folder: Folder, { isFirst, layout }: Change, options: Options): Promise<void> {
  const { secretFile, users, etcdCa } = options;
  const own = folder.pathOf('secret');
  const given = secretFile === undefined ? undefined : await secretsAt(secretFile);
  const present = existsSync(own) ? await secretsAt(resolve(own)) : undefined;
  if (given !== undefined && present !== undefined && given[0] !== present[0]) {
    throw new UsageError(`--secret-file: ${own} has another secret, and is never replaced.`);
  }
  if (isFirst) makeIdentity(folder, given);
  else if (users !== undefined) {
    throw new UsageError(`--users is for a new cluster. Use henge user with --file ${folder.pathOf('users.json')}.`);
  }
  if (etcdCa === undefined) return;
  if (layout.etcd === undefined) throw new UsageError('--etcd-ca needs --etcd.');
  folder.put('etcd-ca.crt', certificatesIn(etcdCa), Mode.PUBLIC);
}

/** The size stays as it was written. Only the node knows how much memory its machine has. */
function parseMemory(text: string): string {
  if (parseBytes(text) < ARENA_BYTES_MIN) throw new InvalidArgumentError('Give at least 8mb.');
  return text;
}

function parseWorkers(text: string): number {
  if (parseCount(text) > WORKERS_MAX) throw new InvalidArgumentError(`Give at most ${WORKERS_MAX}.`);
  return parseCount(text);
}

function parseArena(path: string): string {
  if (!isAbsolute(path)) throw new InvalidArgumentError('Give the full path that the file has on the machines.');
  return path;
}
