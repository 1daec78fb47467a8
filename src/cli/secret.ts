/**
 * `henge secret`: the two edits that replace a cluster's secret, each followed by a rolling restart. They change a
 * secret file, or the secret that a folder registry keeps (daemon/membership/cluster-secret.ts).
 */
import { chownSync, existsSync, realpathSync, renameSync, statSync, writeFileSync } from 'node:fs';
import type { Command } from 'commander';
import { ConfigRecord, type Registry } from '../cluster/index.js';
import {
  admitSecrets,
  changeRecord,
  counterAfter,
  freshSecret,
  openRegistry,
  type Secrets,
  secretsIn,
  secretsInFile,
  secretsText,
} from '../daemon/index.js';
import { examples, Failure, print, UsageError } from './command.js';
import { folderOf } from './registry.js';

const PLACE = "the nodes' --secret-file, or dir:PATH for a folder registry that keeps its own secret";

export function define(command: Command): void {
  command
    .command('rotate')
    .description('make a new secret, and keep the previous one beside it')
    .argument('<file>', PLACE)
    .action(rotate);
  command
    .command('finish')
    .description('remove the previous secret, once every node has restarted with both')
    .argument('<file>', PLACE)
    .action(finish);
  examples(command, [
    'henge secret rotate /etc/henge/secret # then copy it to all nodes, and restart them one by one',
    'henge secret finish /etc/henge/secret # and the same again',
    'henge secret rotate dir:/var/lib/henge/registry',
  ]);
}

async function rotate(place: string): Promise<void> {
  const withNew = ([secret, ...previous]: Secrets): Secrets => {
    if (previous.length === 0) return [freshSecret(), secret];
    throw new Failure(`${place} has a previous secret already: restart all nodes, then run henge secret finish`);
  };
  if (isRegistry(place)) await changeFolder(place, async (secrets) => withNew(secrets));
  else writeLike(place, place, withNew(await secretsInFile(place)));
  print(`${place} has a new secret and the previous one.`);
  print(`${restartAdvice(place)} Then run: henge secret finish ${place}`);
}

async function finish(place: string): Promise<void> {
  const withoutPrevious = ([secret, ...previous]: Secrets): Secrets => {
    if (previous.length > 0) return [secret];
    throw new Failure(`${place} has no previous secret: begin with henge secret rotate`);
  };
  if (isRegistry(place)) {
    await changeFolder(place, async (secrets, registry) => {
      // The folder has the only copy of the previous secret, so the cluster must have the new one first.
      await admitSecrets(registry, withoutPrevious(secrets));
      return withoutPrevious(secrets);
    });
  } else {
    const secrets = await secretsInFile(place);
    const last = withoutPrevious(secrets);
    // A file does not tell whether all nodes have restarted. If not, they need both secrets again.
    writeLike(place, `${place}.both`, secrets);
    writeLike(place, place, last);
  }
  print(`${place} has only the new secret.`);
  print(`${restartAdvice(place)} Each accepts the previous secret until it restarts.`);
  if (!isRegistry(place)) print(`Then delete ${place}.both, which has both secrets.`);
}

const isRegistry = (place: string): boolean => /^(dir|etcd|kubernetes):/.test(place);

const restartAdvice = (place: string): string =>
  isRegistry(place) ? 'Restart the nodes one by one.' : 'Copy it to all nodes, and restart them one by one.';

/** Replaces a file in one step. It gets the owner and mode of `model`, so that the same nodes can read it. */
function writeLike(model: string, file: string, secrets: Secrets): void {
  const { uid, gid, mode } = statSync(model);
  const path = existsSync(file) ? realpathSync(file) : file;
  writeFileSync(`${path}.new`, secretsText(secrets), { mode: mode & 0o777, flush: true });
  if (process.getuid?.() === 0) chownSync(`${path}.new`, uid, gid);
  renameSync(`${path}.new`, path);
}

async function changeFolder(
  location: string,
  change: (secrets: Secrets, registry: Registry) => Promise<Secrets>,
): Promise<void> {
  const folder = folderOf(location);
  if (folder === undefined) throw new UsageError("Only a folder keeps a secret. Name the nodes' --secret-file.");
  if (!existsSync(folder)) throw new Failure(`there is no cluster in ${location}`);
  const registry = await openRegistry(location);
  try {
    const before = ConfigRecord.safeParse((await registry.get('config'))?.value).data?.secret;
    if (before === undefined) throw new Failure(`${location} keeps no secret: name the nodes' --secret-file`);
    const secret = secretsText(await change(secretsIn(before), registry)).trim();
    await changeRecord(registry, 'config', (found) => {
      const config = ConfigRecord.parse(found);
      if (config.secret !== before) throw new Failure(`another process has changed the secret in ${location}`);
      return { ...config, secret, counter: counterAfter(config.counter) };
    });
  } finally {
    registry.close();
  }
}
